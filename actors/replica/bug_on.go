//go:build plantedbugs

package replica

// plantable lets tests plant bugs; see bug.go.
const plantable = true
