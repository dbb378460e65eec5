#!/bin/sh
# Only the deb has this. After a purge, a new installation starts nothing by itself.
set -e
[ "$1" != purge ] || rm -f /var/lib/relight.enabled-units
