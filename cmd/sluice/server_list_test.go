package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// listWithFirstDown sets SLUICE_SERVER to a closed port and a node, and counts that node's requests.
func listWithFirstDown(t *testing.T) (first string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = io.WriteString(w, `{"id":"c","asked":"n2","ready":true}`)
	}))
	t.Cleanup(up.Close)
	gone := httptest.NewServer(nil)
	gone.Close()
	t.Setenv("SLUICE_SERVER", gone.URL+","+up.URL)
	return gone.URL, requests
}

func TestCommandsAboutTheClusterSkipAServerThatIsDown(t *testing.T) {
	first, _ := listWithFirstDown(t)
	for _, line := range []string{"cluster info", "cluster health", "cluster throttle off", "disk list", "actor tree --node n3"} {
		var out, errs bytes.Buffer
		code := run(strings.Fields(line+" -o json"), &out, &errs)
		if code != 0 || !json.Valid(out.Bytes()) || strings.Count(errs.String(), "skipping "+first) != 1 {
			t.Errorf("%s: exit %d, printed %q and %q", line, code, &out, &errs)
		}
	}
}

func TestCommandsAboutOneNodeAskNoOther(t *testing.T) {
	t.Chdir(t.TempDir())
	first, requests := listWithFirstDown(t)
	for _, line := range []string{
		"health", "health --live", "actor tree", "actor inspect a", "actor kill a", "actor restart a", "topology files", "debug bundle",
		"disk drain /d", "disk remove /d", "disk replace /d", "chaos kill-node", "chaos pause-node", "chaos slow-disk", "chaos stall-disk",
	} {
		var out, errs bytes.Buffer
		code := run(strings.Fields(line), &out, &errs)
		if code != cli.ExitUnreachable || requests.Swap(0) > 0 || !strings.Contains(errs.String(), "only the first server, "+first) {
			t.Errorf("%s: exit %d, printed %q and %q", line, code, &out, &errs)
		}
	}
}

func TestABadListOfServersIsAUsageError(t *testing.T) {
	var errs bytes.Buffer
	if code := run([]string{"cluster", "info", "--server", "n1,n2"}, io.Discard, &errs); code != cli.ExitUsage {
		t.Errorf("exit %d: %s", code, &errs)
	}
}
