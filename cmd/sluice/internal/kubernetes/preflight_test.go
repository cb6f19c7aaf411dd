package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

func TestPreflightRefusesWhatWouldLeaveDataBehind(t *testing.T) {
	const other = `{"items": [{"metadata": {"name": "other", "annotations": {%s}}}]}`
	for _, c := range []struct{ path, object, want string }{
		{"configmaps/s-bootstrap", `{"data": {"nodes": "3", "insecure": "false"}}`, "<nil>"},
		{"configmaps/s-bootstrap", `{"data": {"nodes": "1", "insecure": "false"}}`, "set bootstrapNodes: 1"},
		{"configmaps/s-bootstrap", `{"data": {"nodes": "5", "insecure": "false"}}`, "cannot have fewer"},
		{"configmaps/s-bootstrap", `{"data": {"nodes": "3", "insecure": "true"}}`, "installed with true"},
		{"statefulsets", fmt.Sprintf(other, `"sluice/replicas": "3"`), "fullnameOverride: other"},
		{"statefulsets", fmt.Sprintf(other, `"sluice/replicas": "3", "sluice/chart": "bus"`), "fullnameOverride: other"},
		{"statefulsets", fmt.Sprintf(other, `"sluice/replicas": "3", "sluice/chart": "audit"`), "<nil>"},
		{"statefulsets", fmt.Sprintf(other, ""), "<nil>"},
		{"statefulsets", `{"items": [{"metadata": {"name": "s", "labels": {"app.kubernetes.io/name": "sluice"}}}]}`, "nameOverride: sluice"},
		{"pods/s-3", "{}", "s-3 runs without its StatefulSet"},
	} {
		server := &fakeAPI{objects: map[string]string{"statefulsets": "{}"}}
		server.objects[c.path] = c.object
		err := upgrade{name: "s", chart: "bus", app: "bus", replicas: 3, bootstrapNodes: 3}.preflight(t.Context(), server.client())
		if !strings.Contains(fmt.Sprint(err), c.want) || len(server.writes) > 0 {
			t.Errorf("with %s %s: got %v and the requests %q, want %s and none", c.path, c.object, err, server.writes, c.want)
		}
	}
}
