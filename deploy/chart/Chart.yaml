apiVersion: v2
name: redoubt
description: A replicated datastore that speaks Redis's protocol
type: application
kubeVersion: ">=1.27.0-0"
# "make dist" sets both to the version of the program.
version: 0.0.0
appVersion: 0.0.0
