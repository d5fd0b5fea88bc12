# Types that are public for technical reasons only. docfx also hides everything marked EditorBrowsable(Never).
apiRules:
  - exclude:
      uidRegex: ^OrleansCodeGen
  # Members inherited from object and Exception would hide a type's own members.
  - exclude:
      uidRegex: ^System\.(Object|Exception|ValueType)\.
      type: Member
