package adminserver

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/groups"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

const (
	groupLagPath       = "/api/v1/group/lag"
	kafkaChangeTimeout = 30 * time.Second
)

// groupAPI has the handlers for consumer groups.
type groupAPI struct{ *Server }

func (s *Server) groupRoutes() []route {
	a := groupAPI{s}
	return []route{
		{"GET /api/v1/groups", httpauth.Reader, toListGroups, fromSnapshot(s, groups.ParseListQuery, listGroups)},
		{"GET /api/v1/group", httpauth.Reader, toDescribeGroup, withQuery(groups.ParseDetailQuery, a.describe)},
		{"GET " + groupLagPath, httpauth.Reader, toReadGroupLag, a.lag},
		{"GET /api/v1/group/reset/preview", httpauth.Reader, toPreviewReset, withQuery(groups.ParsePreviewQuery, a.preview)},
		{"POST /api/v1/group/reset", httpauth.Admin, toResetGroup, kafkaChange(s, func(ctx context.Context, c *kgo.Client, r groups.GroupReset) error {
			return r.Apply(ctx, c)
		})},
		{"POST /api/v1/group/delete", httpauth.Admin, toDeleteGroup, kafkaChange(s, func(ctx context.Context, c *kgo.Client, n admin.Named) error {
			return groups.Delete(ctx, kadm.NewClient(c), n.Name)
		})},
	}
}

// withQuery refuses a request whose parameters do not parse.
func withQuery[Q any](parse func(url.Values) (Q, error), handle func(http.ResponseWriter, *http.Request, Q)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if q, err := parse(r.URL.Query()); err != nil {
			refuse(w, http.StatusBadRequest, err)
		} else {
			handle(w, r, q)
		}
	}
}

// kafkaChange applies a request's body as the caller. It goes on if the client leaves, so that
// a change of several steps is not left half made.
func kafkaChange[B any](s *Server, apply func(context.Context, *kgo.Client, B) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body B
		if !read(w, r, &body) {
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), kafkaChangeTimeout)
		defer cancel()
		s.withKafka(w, func(c *kgo.Client) (any, error) { return struct{}{}, apply(ctx, c, body) })
	}
}

func listGroups(now *clusterstate.Snapshot, q groups.ListQuery) (any, error) {
	return groups.List(now, q), nil
}

// describe asks as the node, so that a topic which the caller may not describe is left out, and does not hide the group.
func (a groupAPI) describe(w http.ResponseWriter, r *http.Request, q groups.DetailQuery) {
	client, err := a.o.Kafka.ForNode()
	if err != nil {
		concludeKafka(w, nil, err)
		return
	}
	defer client.Close()
	b := a.o.Broker()
	if b == nil {
		conclude(w, nil, admin.ErrStarting)
		return
	}
	snapshot, err := a.visibleState(w, r)
	if err != nil {
		concludeKafka(w, nil, err)
		return
	}
	detail, err := groups.Describe(r.Context(), client, snapshot, b.LagReader.TimesAt, q)
	concludeKafka(w, detail, err)
}

// topicsOfGroup returns those whose lag the history of the request's group sums up.
func (s *Server) topicsOfGroup(r *http.Request) []string {
	now, err := s.state.Snapshot(r.Context())
	if err != nil {
		return []string{every}
	}
	if g, listed := now.Group(r.URL.Query().Get("name")); listed {
		return g.Topics
	}
	return nil
}

func (a groupAPI) lag(w http.ResponseWriter, r *http.Request) {
	if q := r.URL.Query(); q.Get("local") == "true" {
		concludeKafka(w, a.lags.Local(q.Get("name")), nil)
	} else {
		concludeKafka(w, a.lags.Gather(r.Context(), a.o.Peers, groupLagPath, q.Get("name")), nil)
	}
}

func (a groupAPI) preview(w http.ResponseWriter, r *http.Request, q groups.PreviewQuery) {
	a.withKafka(w, func(c *kgo.Client) (any, error) { return q.Preview(r.Context(), c) })
}
