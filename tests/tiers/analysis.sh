#!/bin/sh
# The models and the planted bugs. They compute all the time, so there is one worker for each processor.
exec "$(dirname "$0")/../pytest" -m analysis --dist=load --numprocesses="$("$(dirname "$0")/capacity.py")" "$@"
