# The shard dotnet-11 of .ci/run. It has its own build, and an installation of .NET whose only runtime is version 11.
dotnet11=$PWD/artifacts/dotnet-11

test_dotnet_11() {
  local runtime extensions npgsql orleans code=0
  local deployments='FullyQualifiedName~DeploymentTests+DatabasePerPeer.|FullyQualifiedName~DeploymentTests+Direct.'
  # The signal tests start coordctl as a process.
  local slow='FullyQualifiedName~Coordinator.Tests.Testing.|FullyQualifiedName~ChildProcessSignalTests'
  step "$1-build" prepare_dotnet_11 || return

  on_dotnet_11 run_tests "$1" Processes --filter "(Category!=Slow|$slow)&Category!=Long" || code=1
  on_dotnet_11 run_tests "$1-deployments" Availability --filter "$deployments" || code=1
  check_loaded_versions && return "$code"
}

# Installs the runtime and builds the tests. Sets $runtime, $extensions, $npgsql and $orleans to the selected versions.
prepare_dotnet_11() {
  local tests=(Coordinator.Tests "-p:ArtifactsPath=$dotnet11/build" --verbosity quiet)
  local recorder=(.ci/dotnet-11 "-p:ArtifactsPath=$dotnet11/build" --verbosity quiet)
  runtime=$(newest_restorable Microsoft.NETCore.App.Ref '^11\.[0-9.]*$' TestedRuntimeVersion "${recorder[@]}") || return
  dotnet build "${recorder[@]}" --no-restore && install_runtime "$runtime" "${recorder[@]}" || return

  extensions=$(newest_restorable Microsoft.Extensions.Hosting '^11\.[0-9.]*$' COORDINATOR_EXTENSIONS "${tests[@]}") || return
  tests+=("-p:COORDINATOR_EXTENSIONS=$extensions")
  orleans=$(newest_restorable Microsoft.Orleans.Server '^10\.[0-9.]*$' OrleansVersion "${tests[@]}") || return
  tests+=("-p:OrleansVersion=$orleans")
  npgsql=$(newest_restorable Npgsql '^[0-9.]*$' COORDINATOR_NPGSQL "${tests[@]}") || return

  echo "Testing on .NET $runtime with Microsoft.Extensions $extensions, Npgsql $npgsql and Orleans $orleans."
  dotnet build "${tests[@]}" "-p:COORDINATOR_NPGSQL=$npgsql" --no-restore && rm -rf "$dotnet11/loaded" && mkdir "$dotnet11/loaded"
}

# Assembles an installation from the runtime packs of version $1, which the project in the other arguments has restored.
# The installation links to the installed SDK, which keeps running on its own runtime.
install_runtime() {
  local root=$dotnet11/root installed packages platform framework pack
  installed=$(dirname "$(readlink -f "$(command -v dotnet)")")
  packages=$(dotnet build "${@:2}" --getProperty:NuGetPackageRoot) || return
  platform=$(dotnet build "${@:2}" --getProperty:NETCoreSdkPortableRuntimeIdentifier) || return

  rm -rf "$root"
  for framework in Microsoft.NETCore.App Microsoft.AspNetCore.App; do
    pack=$packages/${framework,,}.runtime.$platform/$1/runtimes/$platform
    mkdir -p "$root/shared/$framework/$1" && find "$pack" -type f -exec cp -t "$root/shared/$framework/$1" {} + || return
  done
  mkdir -p "$root/host/fxr/$1" && mv "$root/shared/Microsoft.NETCore.App/$1/libhostfxr.so" "$root/host/fxr/$1" &&
    cp "$installed/dotnet" "$root" && ln -s "$installed/sdk" "$root"
}

# Runs a command so that the tests and all their child processes use that installation, and record what they load.
on_dotnet_11() {
  local tested=("$dotnet11/build/bin/Coordinator.Tests/debug/Coordinator.Tests.dll" --settings "$dotnet11/tests.runsettings")
  sed "s|<RunConfiguration>|&<DotNetHostPath>$dotnet11/root/dotnet</DotNetHostPath>|" Coordinator.Tests/tests.runsettings >"$dotnet11/tests.runsettings"
  PATH=$dotnet11/root:$PATH DOTNET_ROOT=$dotnet11/root DOTNET_ROLL_FORWARD=Major COORDINATOR_NPGSQL=$npgsql \
    DOTNET_STARTUP_HOOKS=$dotnet11/build/bin/VersionRecorder/debug/VersionRecorder.dll COORDINATOR_LOADED_VERSIONS=$dotnet11/loaded "$@"
}

# Prints what the processes loaded, and fails unless they loaded the selected versions. The test process is testhost,
# and application instances run as Coordinator.Tests. The server and coordctl keep their own package references.
check_loaded_versions() {
  local loaded program code=0 sdk='^(dotnet|vstest.console|datacollector) '
  loaded=$(find "$dotnet11/loaded" -type f -exec cat {} + | grep -vE "$sdk" | sort)
  printf 'Loaded versions (processes, program, assembly, version):\n%s\n' "$(uniq -c <<<"$loaded")"

  for program in '[^ ]*' testhost Coordinator.Tests Coordinator.Silo coordctl; do
    expect_loaded "$program" System.Private.CoreLib "$runtime" || code=1
  done
  for program in testhost Coordinator.Tests; do
    # The shared framework contains this assembly too, and the later of the two versions is loaded.
    expect_loaded "$program" Microsoft.Extensions.Hosting "$(printf '%s\n' "$runtime" "$extensions" | sort -V | tail -1)" || code=1
    expect_loaded "$program" Npgsql "$npgsql" || code=1
    expect_loaded "$program" Orleans.Runtime "$orleans" || code=1
  done
  return "$code"
}

# Succeeds if $loaded shows that the programs that match $1 loaded the assembly $2, and only in version $3.
expect_loaded() {
  local versions
  versions=$(sed -n "s/^$1 $2 //p" <<<"$loaded" | sort -u | paste -sd ' ')
  [ "$versions" = "$3" ] || { echo "Expected $1 to load $2 $3, but it loaded ${versions:-no version}." >&2; return 1; }
}
