// Package status has the format in which a node describes itself: the JSON of REDOUBT STATUS and of
// /status. Package server fills it. Tools read it, and need nothing else of the server.
package status
