//go:build !linux

package node

func creationTime(string) (string, bool) { return "", false }
