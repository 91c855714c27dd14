# Publishes a binary for each platform and a container image when a tag such as v1.2.3 is pushed.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    strategy:
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest]
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v6
      - run: make dist
      - name: Check that the tag matches the version
        run: test "$(dist/wavetank/wavetank --version)" = "wavetank ${GITHUB_REF_NAME#v}"
      - if: runner.os == 'Linux'
        run: sudo make alone
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.os }}
          path: dist/*.tar.gz*
  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/*
      - name: Container image
        run: |
          tar -xzf dist/wavetank-Linux-x86_64.tar.gz -C dist
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker build --file Containerfile --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" dist/wavetank
          docker run --rm "$image" run first-crash
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker push --all-tags "$image"
