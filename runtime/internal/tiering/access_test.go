package tiering

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/internal/tiered/stores"
)

func s3Tier(t *testing.T, bucket string) (*s3test.Server, *tiered.Tier) {
	server := s3test.Start(t)
	server.Use(t)
	store, err := stores.Open("s3://"+bucket+"/t", kerberos.Config{})
	if err != nil {
		t.Fatal(err)
	}
	tier := tiered.New(tiered.Options{Store: &watchedStore{Store: store, readOnly: func() bool { return false }}, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(tier.Close)
	return server, tier
}

// answer replaces the responses to one method.
func answer(method string, status int, body string) s3test.Fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method != method {
			server.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

const accessDenied = "<Error><Key>t/b</Key><Code>AccessDenied</Code></Error>"

func TestTheProbeNamesTheMissingPermission(t *testing.T) {
	server, tier := s3Tier(t, s3test.Bucket)
	for method, verb := range map[string]string{http.MethodGet: "list", http.MethodPut: "write", http.MethodDelete: "delete"} {
		server.SetFault(answer(method, http.StatusForbidden, accessDenied))
		failure := probeAccess(t.Context(), tier, "probe", true)
		if failure == nil || failure.verb != verb || !failure.refused() {
			t.Fatalf("without %s: %v", method, failure)
		}
		want(t, "a rehearsal fails without "+method, probeAccess(t.Context(), tier, "probe", false) != nil, verb == "list")
		server.SetFault(nil)
		want(t, "with "+method, probeAccess(t.Context(), tier, "probe", true), nil)
		want(t, "files left", len(server.Objects("")), 0)
	}
	_, tier = s3Tier(t, "missing")
	if failure := probeAccess(t.Context(), tier, "probe", true); failure == nil || !failure.refused() || !strings.Contains(failure.Error(), "create the bucket") {
		t.Errorf("without a bucket: %v", failure)
	}
}

func TestS3DeletesInBatchesOrElseSingly(t *testing.T) {
	for name, c := range map[string]struct {
		fault s3test.Fault
		left  int
	}{
		"only batches":       {fault: answer(http.MethodDelete, http.StatusForbidden, accessDenied)},
		"no batches":         {fault: answer(http.MethodPost, http.StatusNotImplemented, "")},
		"an empty answer":    {fault: answer(http.MethodPost, http.StatusOK, "")},
		"one key is refused": {answer(http.MethodPost, http.StatusOK, "<DeleteResult>"+accessDenied+"</DeleteResult>"), 1},
	} {
		server, tier := s3Tier(t, s3test.Bucket)
		server.Put("t/a", nil)
		server.Put("t/b", nil)
		server.SetFault(c.fault)
		err := tier.DeleteAll(t.Context(), []string{"a", "b", "missing"})
		if left := len(server.Objects("")); left != c.left || (err != nil) != (left > 0) {
			t.Errorf("%s: %d files are left, %v; want %d", name, left, err, c.left)
		}
	}
}
