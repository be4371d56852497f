// Image builds the container image for several processors. It needs no container engine.
//
//	image DOCKERFILE DIRECTORY TAG amd64=PROGRAM arm64=PROGRAM
//
// It writes an OCI image layout into the directory. The configuration comes from the last stage of the
// Dockerfile, so this image and that of "docker build" have one definition. An instruction that this
// program does not know is an error. All times are SOURCE_DATE_EPOCH.
package main
