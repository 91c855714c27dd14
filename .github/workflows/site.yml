# Publishes the documentation and the playground on GitHub Pages.
# To enable it, choose "GitHub Actions" as the source under Settings > Pages.
name: site
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
concurrency: site
jobs:
  wanted:
    runs-on: ubuntu-latest
    permissions:
      pages: read
    outputs:
      source: ${{ steps.pages.outputs.source }}
    steps:
      - id: pages
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if source=$(gh api "repos/$GITHUB_REPOSITORY/pages" --jq .build_type); then
            echo "source=$source" >> "$GITHUB_OUTPUT"
          else
            echo '::notice::Site not published. Choose "GitHub Actions" as the source under Settings > Pages.'
          fi
  build:
    needs: wanted
    if: needs.wanted.outputs.source == 'workflow'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: cargo install --locked mdbook --version 0.5.2
      - run: make site
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site
  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.publish.outputs.page_url }}
    steps:
      - id: publish
        uses: actions/deploy-pages@v5
