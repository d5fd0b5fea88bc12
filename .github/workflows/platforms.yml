# Runs the README's two commands on Windows and macOS. Tests that need Linux are reported as skipped.
name: Platforms

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      # The Windows image includes PostgreSQL.
      - if: runner.os == 'macOS'
        run: brew install postgresql@17
      - run: dotnet build Coordinator.sln
      - name: Start a server and take a lock
        run: |
          dotnet run --no-build --project Coordinator.Silo -- --data "$RUNNER_TEMP/data" &
          trap 'kill $!' EXIT
          curl --fail --silent --show-error --retry 60 --retry-delay 2 --retry-all-errors http://127.0.0.1:7400/health/ready
          dotnet run --no-build --project integrations/Coordinator.Control -- lock orders/42 -- dotnet --version
      - run: dotnet test Coordinator.sln --no-build --logger trx --results-directory artifacts/ci-results
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-results-${{ matrix.os }}
          path: artifacts/ci-results
