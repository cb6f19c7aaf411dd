//go:build !linux && !darwin

package stall

func readCounts(int) counts { return counts{} }
