//go:build !plantedbugs

package replica

// plantable is false in every normal build, so the compiler drops the branches of all bugs.
const plantable = false
