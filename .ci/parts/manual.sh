# shellcheck shell=bash
# The manual's website. docs_test.go checks the links that leave the manual.

check short site docs deploy/manual
site() {
  need python3-venv
  uses python3 --version
  step "the site builds without a warning"
  deploy/manual/build.sh "$OUTPUT/site" >/dev/null
}
