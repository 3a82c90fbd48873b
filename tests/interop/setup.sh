#!/bin/sh
# Makes the Python environment of the interop tests: setup.sh DIRECTORY
set -eu
venv=${1:?the directory of the environment}
python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check 'kazoo==2.11.0' 'pure-sasl==0.6.2' 'pytest==9.2.0'
