// Image builds the container image for several processors. It needs no container engine.
//
//	image DOCKERFILE DIRECTORY TAG amd64=FILES arm64=FILES
//
// It writes an OCI image layout into the directory. The configuration comes from the last stage of the
// Dockerfile, so this image and that of "docker build" have one definition. An instruction that this
// program does not know is an error. All times are SOURCE_DATE_EPOCH.
//
// FILES is a directory that files.sh has made, as it does in the first stage of the Dockerfile.
//
//	busybox.sh     downloads BusyBox and Bash, and their source
//	files.sh       lays out the program with its names, BusyBox, Bash, the paths of other images, users and licenses
//	entrypoint.sh  decides what the arguments of a container mean
//	run.sh         stands in for the start scripts of other images
//	nc.sh          adds options to nc, and pgrep.sh is pgrep; health checks need them
//	NOTICE         says which licenses the image has, and where the source of BusyBox and Bash is
package main
