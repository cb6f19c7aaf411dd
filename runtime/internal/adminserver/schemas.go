package adminserver

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// Schemas is a node's schema registry with its decoder.
type Schemas struct {
	Registry *hosted.Registry
	Decoder  *schema.Decoder
}

// ListenRegistry serves the schema registry's API on addr, with the admin API's TLS and logins.
func (s *Server) ListenRegistry(addr string) error {
	if err := config.CheckBind("--registry", addr, s.mayBePublic()); err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("--registry: %w", err)
	}
	// Serializers know a public registry by names of their own, such as a service's.
	public := config.CheckBind("--registry", addr, false) != nil
	api := s.o.Schemas.Registry.Handler(func(host string) bool { return public && !s.o.Access.Required || s.hostAllowed(host) })
	s.serve(s.o.Access.Listen(l), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer task.Recover(s.abortRequest)
		api.ServeHTTP(w, r)
	}), httpauth.ConnContext)
	s.Announce("registry", l.Addr().String())
	return nil
}

// SchemaSubjects are the subjects that the caller may read.
type SchemaSubjects struct {
	HasRegistry bool     `json:"hasRegistry"`
	Subjects    []string `json:"subjects"`
}

// SchemaVersion is one version of a subject.
type SchemaVersion struct {
	Version       int                `json:"version"`
	ID            int                `json:"id"`
	Format        string             `json:"format"`
	Text          string             `json:"text"`
	References    []schema.Reference `json:"references,omitempty"`
	Versions      []int              `json:"versions"`
	Compatibility string             `json:"compatibility"`
}

func (s Schemas) routes() []route {
	return []route{
		{"GET /api/v1/schemas", httpauth.Reader, toListSchemas, s.subjects},
		{"GET /api/v1/schema", httpauth.Reader, toDescribeSchema, s.version},
	}
}

func (s Schemas) subjects(w http.ResponseWriter, r *http.Request) {
	subjects, err := s.Registry.Client(callerOf(w)).Subjects(r.Context())
	list := SchemaSubjects{!errors.Is(err, schema.ErrNoRegistry), append([]string{}, subjects...)}
	if slices.Sort(list.Subjects); !list.HasRegistry {
		err = nil
	}
	concludeSchema(w, list, err)
}

func (s Schemas) version(w http.ResponseWriter, r *http.Request) {
	ctx, client, subject := r.Context(), s.Registry.Client(callerOf(w)), r.URL.Query().Get("subject")
	number, err := paging.Number(r.URL.Query(), "version", schema.Latest, 1, math.MaxInt32)
	if strings.Trim(subject, ".") == "" {
		err = errors.New("subject is missing")
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	v, err := client.Version(ctx, subject, int(number))
	shown := SchemaVersion{Version: v.Version, ID: v.ID, Format: v.Format(), Text: v.Pretty(), References: v.References}
	if err == nil {
		shown.Versions, err = client.Versions(ctx, subject)
	}
	if err == nil {
		shown.Compatibility, err = client.Level(ctx, subject)
	}
	concludeSchema(w, shown, err)
}

func concludeSchema(w http.ResponseWriter, v any, err error) {
	switch refusal, _ := errors.AsType[*schema.Error](err); {
	case err == nil:
		answer(w, http.StatusOK, v)
	case errors.Is(err, schema.ErrNotFound), errors.Is(err, schema.ErrNoRegistry):
		conclude(w, nil, admin.NewError(err.Error(), admin.ErrNotFound))
	case refusal != nil && refusal.Status() == http.StatusForbidden:
		conclude(w, nil, admin.NewError(err.Error(), admin.ErrForbidden))
	default:
		refuse(w, http.StatusServiceUnavailable, err)
	}
}
