package watched

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/tierstore/stores"
)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func s3Tier(t *testing.T, bucket string) (*s3test.Server, *tierstore.Tier) {
	server := s3test.Start(t)
	server.Use(t)
	store, err := stores.Open("s3://"+bucket+"/t", kerberos.Config{})
	if err != nil {
		t.Fatal(err)
	}
	tier := tierstore.New(tierstore.Options{Store: &Store{Store: store, ReadOnly: func() bool { return false }}, Log: slog.New(slog.DiscardHandler)})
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

func TestASilentStoreTimesOutAndASlowOneDoesNot(t *testing.T) {
	const timeout, deadline = 3 * time.Second, time.Minute
	request := func(s *Silence, sending, takes time.Duration) {
		defer s.begin(sending)(nil)
		time.Sleep(takes)
	}
	tenSlow := func(s *Silence) {
		for range 10 {
			request(s, 0, 2*time.Second)
		}
	}
	for name, c := range map[string]struct {
		work func(*Silence)
		took time.Duration
		err  error
	}{
		"hung":           {func(s *Silence) { request(s, 0, time.Hour) }, timeout, SilentError(timeout)},
		"slow":           {tenSlow, 20 * time.Second, nil},
		"hung later":     {func(s *Silence) { tenSlow(s); request(s, 0, time.Hour) }, 20*time.Second + timeout, SilentError(timeout)},
		"one lost":       {func(s *Silence) { s.begin(0); tenSlow(s) }, 20 * time.Second, nil},
		"a large object": {func(s *Silence) { request(s, 10*time.Second, 12*time.Second) }, 12 * time.Second, nil},
		"no request":     {func(*Silence) { time.Sleep(time.Hour) }, deadline, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			s, began := new(Silence), time.Now()
			err := s.Await(ctx, timeout, func(context.Context) error { c.work(s); return nil })
			if took := time.Since(began); took != c.took || err != c.err {
				t.Errorf("%s: got %v after %s, want %v after %s", name, err, took, c.err, c.took)
			}
			time.Sleep(2 * time.Hour) // until the work has ended
		})
	}
}
