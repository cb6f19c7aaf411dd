package client_test

import (
	"path"
	"testing"

	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzAddress(f *testing.F) {
	f.Add("zk1, [::1]:2182/kafka/a/")
	f.Fuzz(func(t *testing.T, text string) {
		fuzztest.LimitAllocation(t, len(text))
		if a, err := zookeeper.ParseAddress(text); err == nil && (len(a.Servers) == 0 || !path.IsAbs(a.Root)) {
			t.Errorf("accepted the servers %q with the root %q", a.Servers, a.Root)
		}
	})
}
