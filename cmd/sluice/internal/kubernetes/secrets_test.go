package kubernetes

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestARunningClusterGetsNoNewSecret(t *testing.T) {
	for status, want := range map[int]string{http.StatusOK: "<nil>", http.StatusNotFound: "restore it"} {
		server := &fakeAPI{writeStatus: status, objects: map[string]string{"statefulsets/s": `{"status": {"readyReplicas": 1}}`}}
		err := EnsureSecrets(t.Context(), server.client(), "s-secrets", "", nil)
		if !strings.Contains(fmt.Sprint(err), want) || len(server.writes) != 1 || !strings.HasPrefix(server.writes[0], "PATCH ") {
			t.Errorf("with status %d: got %v and the requests %q, want %s and only a patch", status, err, server.writes, want)
		}
	}
}
