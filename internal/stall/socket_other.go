//go:build !linux && !darwin

package stall

func movedBySocket(int) uint64 { return 0 }
