#!/bin/sh
# This stands in for the start scripts of Bitnami and Redis Stack. server/config/images.go knows what they read.
export REDOUBT_IMAGE_VARIABLES="${REDOUBT_IMAGE_VARIABLES:-yes}"
exec redis-server "$@"
