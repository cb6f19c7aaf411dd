# Publishes a tag: archives and packages as a GitHub release, and both images.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

jobs:
  packages:
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: actions/setup-go@v5
        with: {go-version: "1.27", check-latest: true, cache: false}
      - uses: goreleaser/goreleaser-action@v6
        with: {version: "~> v2", install-only: true}
      - run: go test -timeout=20m ./...
      - run: packaging/release.sh
        env:
          PUBLISH: 1
          GITHUB_TOKEN: ${{ github.token }}

  # Each architecture builds its own, because the build runs the binary.
  images:
    needs: packages
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - uses: docker/login-action@v3
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - env:
          ARCH: ${{ matrix.arch }}
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          docker build --push --build-arg VERSION="$version" --tag "$image-$ARCH" .
          docker build --push --build-arg VERSION="$version" --tag "$image-jre-$ARCH" --target jre .

  tags:
    needs: images
    runs-on: ubuntu-24.04
    permissions:
      packages: write
    steps:
      - uses: docker/login-action@v3
        with: {registry: ghcr.io, username: "${{ github.actor }}", password: "${{ github.token }}"}
      - run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          join() { docker buildx imagetools create --tag "$image:$1" "$image:$2-amd64" "$image:$2-arm64"; }
          join "$version" "$version"
          join "$version-jre" "$version-jre"
          if [[ $version != *-* ]]; then # not a prerelease
            join latest "$version"
            join "8.$version" "$version" # Testcontainers reads a tag as Confluent's version
            join jre "$version-jre"
          fi
