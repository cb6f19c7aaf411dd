package harness

import (
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
)

// WithRegistry has the node serve the schema registry from its next start, and returns its URL and a client.
func (m *Member) WithRegistry() (string, *schema.Client) {
	addr := FreeAddr(m.C.T)
	m.Args = append(m.Args, "--registry", addr)
	client, err := schema.NewClient("http://"+addr, "")
	Must(m.C.T, err)
	return "http://" + addr, client
}

// Standalone is a node without a cluster, which does not run yet.
func Standalone(t *testing.T) *Member {
	m := (&Cluster{T: t, Dir: WorkDir(t), Nodes: []*Member{nil}}).Add()
	m.Listen = ""
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(LastLines(m.Stderr(), 20))
		}
	})
	return m
}
