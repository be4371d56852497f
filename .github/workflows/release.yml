# A tag such as v0.1.0 runs "make release" and publishes dist/ as a release of this repository.
#
# The image is also pushed to a registry if the repository has the variable IMAGE_REPOSITORY (HOST/PATH),
# and the secrets REGISTRY_USER and REGISTRY_PASSWORD.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # redoubt-convert is built from the commit of release 0.4.0
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      # With CI=true, tests fail if the versions of Redis that they compare with are not installed.
      - run: CI=false make slow
      - run: sudo apt-get update && sudo apt-get install -y debian-archive-keyring # for the BusyBox of the image
      - run: make release TAG="$GITHUB_REF_NAME"
      - name: Install the package, and ask its node
        run: |
          sudo apt-get install -y ./dist/redoubt_*_amd64.deb
          timeout 60 sh -c 'until redoubt health --addr 127.0.0.1:6379; do sleep 1; done'
      - name: Push the image
        if: vars.IMAGE_REPOSITORY != ''
        env:
          IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          version=${GITHUB_REF_NAME#v}
          command -v skopeo || { sudo apt-get update && sudo apt-get install -y skopeo; }
          skopeo login --username "$REGISTRY_USER" --password-stdin "${IMAGE_REPOSITORY%%/*}" <<<"$REGISTRY_PASSWORD"
          skopeo copy --all "oci-archive:dist/redoubt-$version-image.tar" "docker://$IMAGE_REPOSITORY:$version"
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          version=${GITHUB_REF_NAME#v}
          options=(--verify-tag --title "redoubt $version" --notes-file "$RUNNER_TEMP/notes.md")
          [[ $version != *-* ]] || options+=(--prerelease)
          awk -v version="$version" '/^## / { inside = $2 == version; next } inside' CHANGELOG.md >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" "${options[@]}" dist/*
