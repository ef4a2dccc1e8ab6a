# A tag such as v0.1.0 drafts a GitHub release with an archive and a wheel for each platform.
# Started by hand, the workflow only builds and checks them.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm }
          - { target: aarch64-apple-darwin, runner: macos-15 }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - name: Name the commit for --version
        run: echo "RETRIAL_COMMIT=$(git log -1 --abbrev=8 --format='%h %cs')" >>"$GITHUB_ENV"
      # On Linux this builds in a manylinux container, so the binary runs with glibc 2.28 and newer.
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: "2_28"
          docker-options: --env RETRIAL_COMMIT
          args: --release --out wheels
      # The wheel requires a newer Python than the runners have.
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Check the wheel and pack its binary
        run: .ci/package wheels/*.whl ${{ matrix.target }} dist
      - name: Run the action with the archive
        uses: ./
        with:
          from: dist/*.tar.gz
          args: examples/quickstart.scenario.toml --only kill --pairs 0
          artifact: check-of-${{ matrix.runner }}
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.target }}
          path: dist
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
      - name: Check that the tag names the version that was built
        run: test -f "retrial-${GITHUB_REF_NAME#v}-x86_64-unknown-linux-gnu.tar.gz"
      - run: sha256sum retrial-* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes retrial-* SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
