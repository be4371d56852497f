// Package pace limits the rate of a long copy, so that it leaves a share of disk, network and CPU to clients.
package pace
