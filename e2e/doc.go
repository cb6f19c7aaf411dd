// Package e2e runs the built binary as its users do, and does to it what the
// world does: kills it, pulls its plug, fills its disk, flips its bits. It
// knows nothing of the inside. The tests are in the folders below; README.md is their map.
package e2e
