// Package deploy has the files from which the packages, the image and the Helm chart are made, and the
// tests of the chart. It is a module of its own, so that the program does not depend on
// Kubernetes. docs/INSTALL.md and docs/KUBERNETES.md describe the results.
package deploy
