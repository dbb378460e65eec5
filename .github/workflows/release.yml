name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  # It publishes the very files that were tested.
  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - name: Check that the tag is the version, and that the changelog has it
        run: |
          test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { mine = $2 == version; next } mine' CHANGELOG.md > notes.md
          test -s notes.md
      - uses: actions/download-artifact@v7
        with:
          path: tested
      - name: Publish the image that the chart names, for both processors
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          helm template "tested/release/relight-chart-${GITHUB_REF_NAME#v}.tgz" --set claims.backups=any | grep -F "$image"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "tested/image-$arch/image.tar"
            test "$(docker image inspect --format '{{.Architecture}}' relight)" = "$arch"
            docker tag relight "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          printf '\nThe image is %s\n' "$image" >> notes.md
      - name: Publish the chart beside the image
        run: |
          charts="oci://ghcr.io/${GITHUB_REPOSITORY,,}/charts"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm push "tested/release/relight-chart-${GITHUB_REF_NAME#v}.tgz" "$charts"
          printf '\nThe chart is %s/relight\n' "$charts" >> notes.md
      - name: Publish the files
        run: gh release create "$GITHUB_REF_NAME" tested/release/* --verify-tag --notes-file notes.md
