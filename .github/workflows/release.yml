# CONTRIBUTING.md says how to make a release. Each upload is a job of its own, so one that fails can be run again alone.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/gate.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: mkdir dist # so that it belongs to this user
      - run: bash .ci/in-debian bash -ec 'bash .ci/tools; make release packages'
      - run: bash .ci/images dist
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: dist
          if-no-files-found: error

  archives:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - run: bash .ci/publish archives dist
        env:
          GH_TOKEN: ${{ github.token }}

  images:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - run: docker login --username "$DOCKER_USERNAME" --password-stdin <<<"$DOCKER_TOKEN"
        env:
          DOCKER_USERNAME: ${{ secrets.DOCKER_USERNAME }}
          DOCKER_TOKEN: ${{ secrets.DOCKER_TOKEN }}
      - run: bash .ci/publish images dist "$GITHUB_REPOSITORY"

  python:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: dist/python

  ruby:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - uses: rubygems/configure-rubygems-credentials@v2.0.0
      - run: gem push dist/ruby/*.gem

  node:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - uses: actions/setup-node@v6
        with:
          node-version: 24 # its npm can log in as a trusted publisher, and otherwise uses the token
      - run: |
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken=$NPM_TOKEN"
          npm publish --provenance --access public ./dist/node/*.tgz
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}

  php:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: bash .ci/publish php "https://x-access-token:$PHP_REPOSITORY_TOKEN@github.com/$GITHUB_REPOSITORY-php"
        env:
          PHP_REPOSITORY_TOKEN: ${{ secrets.PHP_REPOSITORY_TOKEN }}
