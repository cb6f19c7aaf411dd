package kubernetes

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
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
		{"statefulsets", fmt.Sprintf(other, `"sluice/replicas": "3", "sluice/sibling": "audit"`), "fullnameOverride: other"},
		{"statefulsets", fmt.Sprintf(other, `"sluice/replicas": "3", "sluice/sibling": "s"`), "<nil>"},
		{"statefulsets", fmt.Sprintf(other, ""), "<nil>"},
		{"statefulsets", `{"items": [{"metadata": {"name": "s", "labels": {"app.kubernetes.io/name": "sluice"}}}]}`, "nameOverride: sluice"},
		{"pods/s-3", "{}", "s-3 runs without its StatefulSet"},
	} {
		server := &fakeAPI{objects: map[string]string{"statefulsets": "{}"}}
		server.objects[c.path] = c.object
		err := Upgrade{Name: "s", App: "bus", Replicas: 3, BootstrapNodes: 3}.Preflight(t.Context(), server.client())
		if !strings.Contains(fmt.Sprint(err), c.want) || len(server.writes) > 0 {
			t.Errorf("with %s %s: got %v and the requests %q, want %s and none", c.path, c.object, err, server.writes, c.want)
		}
	}
}

func TestPreflightRefusesAnotherGeneratedSecret(t *testing.T) {
	u := Upgrade{InstalledCA: filepath.Join(t.TempDir(), "ca.crt"), CAChecksum: fmt.Sprintf("%x", sha256.Sum256([]byte("same")))}
	if err := u.checkSecret(); err != nil {
		t.Errorf("before the install: %v", err)
	}
	for installed, want := range map[string]string{"same": "<nil>", "other": "set secrets.create: hook"} {
		if err := os.WriteFile(u.InstalledCA, []byte(installed), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := u.checkSecret(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with the %s CA: got %v, want %s", installed, err, want)
		}
	}
}
