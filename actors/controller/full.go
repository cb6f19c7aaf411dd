package controller

import "slices"

func (in Input) isFull(node int32) bool { return in.full != nil && in.full(node) }

// withSpace returns the nodes whose disk is not full, or all of them if that leaves
// fewer than least.
func (in Input) withSpace(nodes []int32, least int) []int32 {
	roomy := slices.DeleteFunc(slices.Clone(nodes), in.isFull)
	if len(roomy) < least {
		return nodes
	}
	return roomy
}
