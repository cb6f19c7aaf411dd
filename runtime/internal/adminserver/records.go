package adminserver

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/records"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func (s *Server) recordRoutes() []route {
	browser := records.NewBrowser(s.o.Schemas.Decoder)
	return []route{
		{"GET /api/v1/records", httpauth.Reader, toReadRecords, readRecords(s, browser.Page)},
		{"GET /api/v1/records/export", httpauth.Reader, toReadRecords, s.sendRecords(browser.Export)},
		{"GET /api/v1/record", httpauth.Reader, toReadRecords, readRecords(s, browser.Record)},
		{"GET /api/v1/record/download", httpauth.Reader, toReadRecords, s.sendRecords(browser.Download)},
		{"POST /api/v1/record/produce", httpauth.Admin, toProduce, s.produceRecord},
	}
}

func readRecords[T any](s *Server, fn func(context.Context, *kgo.Client, url.Values) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.closing, cancel)() // a waiting tail must not hold up the node's stop
		s.withTopic(w, r.URL.Query().Get("topic"), "READ", func(client *kgo.Client) (any, error) {
			v, err := fn(ctx, client, r.URL.Query())
			if err != nil && s.closing.Err() != nil {
				err = admin.ErrDraining
			}
			return v, err
		})
	}
}

// sendRecords is readRecords for an fn that writes the answer unless it fails.
func (s *Server) sendRecords(fn func(context.Context, *kgo.Client, url.Values, http.ResponseWriter) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		client, err := s.o.Kafka.ForCaller(callerOf(w))
		if err == nil {
			defer client.Close()
			err = fn(r.Context(), client, r.URL.Query(), w)
		}
		if err != nil {
			concludeKafka(w, nil, topicProblem(w, r.URL.Query().Get("topic"), "READ", err))
		}
	}
}

func (s *Server) produceRecord(w http.ResponseWriter, r *http.Request) {
	var record records.NewRecord
	if !read(w, r, &record) {
		return
	}
	auditAs(w, record.Summary())
	s.withTopic(w, record.Topic, "WRITE", func(client *kgo.Client) (any, error) {
		if err := record.Encode(r.Context(), s.o.Schemas.Registry.Client(callerOf(w)), s.o.Schemas.Decoder); err != nil {
			return nil, err
		}
		return record.Produce(r.Context(), client)
	}, record.ClientOptions()...)
}

// recordProblem gives an error of package records its HTTP status.
func recordProblem(err error) error {
	switch {
	case errors.Is(err, records.ErrInvalid):
		return admin.NewError(err.Error(), admin.ErrBadConfig)
	case errors.Is(err, records.ErrNoRecord):
		return admin.NewError(err.Error(), admin.ErrNotFound)
	case errors.Is(err, records.ErrBusy), errors.Is(err, records.ErrUnavailable):
		return admin.NewError(err.Error(), context.DeadlineExceeded) // which concludeKafka answers with 503
	}
	return err
}
