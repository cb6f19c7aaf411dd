package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

// rest is a catalog that speaks Iceberg's REST protocol.
type rest struct {
	config   Config
	base     *url.URL
	location string // the directory for new tables; "" leaves it to the catalog
	client   *client
	stores   *storage.Stores
	routes   atomic.Pointer[routes] // nil until the catalog has answered

	mu     sync.Mutex
	access map[string]*access // by table
}

// routes is what follows from a catalog's /v1/config.
type routes struct {
	namespaces, namespace string // URLs
	properties            map[string]string
}

func (r *routes) table(name string) string { return r.namespace + "/tables/" + escape(name) }

// escape suits both servers that read a plus sign as a space, and those that do not.
func escape(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }

func openREST(c Config) (Catalog, error) {
	base, err := url.Parse(strings.TrimRight(c.URL, "/"))
	if err != nil {
		return nil, err
	}
	c.Namespace = cmp.Or(c.Namespace, "default")
	r := &rest{config: c, base: base, access: map[string]*access{}}
	if r.client, err = newClient(c, base); err != nil {
		return nil, err
	}
	if dir, err := storage.Dir(cmp.Or(c.Location, c.Warehouse)); err == nil { // else the warehouse is a name
		r.location = strings.Join(append([]string{dir}, c.levels()...), "/")
	}
	r.stores = storage.New(storage.Options{Kerberos: c.Kerberos, Confined: !isLoopback(base), LocalDirs: []string{c.Location, c.Warehouse}})
	if base.Scheme == "http" && !isLoopback(base) && c.Token+c.Credential != "" {
		c.Log.Warn("the catalog's credentials cross the network unencrypted; use https", "catalog", base.Host)
	}
	return r, nil
}

func (r *rest) Close() {
	r.client.close()
	r.stores.Close()
}

func (r *rest) connect(ctx context.Context) (*routes, error) {
	if known := r.routes.Load(); known != nil {
		return known, nil
	}
	target := r.base.String() + "/v1/config"
	// Glue's warehouse is an account, and never a directory.
	if _, isName := storage.Dir(r.config.Warehouse); r.config.Warehouse != "" && (isName != nil || r.config.SigningName != "glue") {
		target += "?warehouse=" + escape(r.config.Warehouse)
	}
	var answer struct{ Defaults, Overrides map[string]string }
	if err := r.client.call(ctx, target, nil, &answer); hasStatus(err, http.StatusBadRequest, http.StatusNotFound) {
		return nil, fmt.Errorf("read the catalog's configuration: %v; check catalog, and that warehouse is what the catalog calls it", err)
	} else if err != nil {
		return nil, fmt.Errorf("read the catalog's configuration: %w", err)
	}
	properties := copyOf(answer.Defaults)
	maps.Copy(properties, answer.Overrides)
	root := r.base.String()
	if moved, err := url.Parse(answer.Overrides["uri"]); err == nil && moved.Scheme == r.base.Scheme && moved.Host == r.base.Host { // credentials go nowhere else
		root = strings.TrimRight(moved.String(), "/")
	}
	levels := r.config.levels()
	for i, level := range levels {
		levels[i] = escape(level)
	}
	// The prefix and the separator come escaped.
	found := &routes{properties: properties, namespaces: strings.TrimRight(root+"/v1/"+strings.Trim(properties["prefix"], "/"), "/") + "/namespaces"}
	found.namespace = found.namespaces + "/" + strings.Join(levels, cmp.Or(properties["namespace-separator"], "%1F"))
	r.routes.Store(found)
	return found, nil
}

// tableAnswer is the answer to a load, a creation or a commit.
type tableAnswer struct {
	Metadata json.RawMessage `json:"metadata"`
	grant
}

// exchange gets a table, or posts a commit to it.
func (r *rest) exchange(ctx context.Context, name string, request any) (*Table, error) {
	at, err := r.connect(ctx)
	if err != nil {
		return nil, err
	}
	var answer tableAnswer
	err = r.client.call(ctx, at.table(name), request, &answer)
	switch {
	case isMissing(err):
		return nil, ErrNoTable
	case hasStatus(err, http.StatusConflict):
		return nil, fmt.Errorf("%w: %w", ErrConflict, err)
	case err != nil:
		return nil, err
	}
	return r.table(at, name, answer)
}

func (r *rest) table(at *routes, name string, answer tableAnswer) (*Table, error) {
	m, err := parseMetadata(answer.Metadata)
	if err != nil {
		return nil, err
	}
	a := r.accessOf(name)
	if len(answer.Config)+len(answer.Credentials) > 0 {
		a.set(answer.grant, time.Now())
	}
	return &Table{Name: name, Metadata: m, Files: r.files(at, a)}, nil
}

func (r *rest) accessOf(name string) *access {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.access[name] == nil {
		r.access[name] = &access{reload: func(ctx context.Context) {
			if _, err := r.Load(ctx, name); err != nil && ctx.Err() == nil {
				r.config.Log.Warn("vended credentials were not renewed", "err", err)
			}
		}}
	}
	return r.access[name]
}

func (r *rest) files(at *routes, a *access) storage.Files {
	if r.config.OwnCredentials {
		return r.stores.Files(nil)
	}
	return r.stores.VendedFiles(func(ctx context.Context, location string) map[string]string {
		return a.get(ctx, time.Now()).at(location, at.properties)
	})
}

func (r *rest) Load(ctx context.Context, name string) (*Table, error) {
	t, err := r.exchange(ctx, name, nil)
	if err != nil {
		return nil, fmt.Errorf("load table %s.%s: %w", r.config.Namespace, name, err)
	}
	return t, nil
}

// maxListPages bounds a listing, in case the catalog's page tokens never end.
const maxListPages = 1000

func (r *rest) Find(ctx context.Context, uuid string) (*Table, error) {
	at, err := r.connect(ctx)
	if err != nil {
		return nil, err
	}
	query, failure := "", ErrNoTable
	for range maxListPages {
		var page struct {
			Identifiers []struct{ Name string }
			Next        string `json:"next-page-token"`
		}
		err = r.client.call(ctx, at.namespace+"/tables"+query, nil, &page)
		if isMissing(err) { // the namespace is gone too
			break
		}
		if err != nil {
			return nil, fmt.Errorf("list the tables of %s: %w", r.config.Namespace, err)
		}
		for _, id := range page.Identifiers {
			t, err := r.Load(ctx, id.Name)
			if err == nil && t.UUID == uuid {
				return t, nil
			}
			if err != nil && !errors.Is(err, ErrNoTable) {
				failure = err // that may be another's table, so the search goes on
			}
		}
		if page.Next == "" {
			break
		}
		query = "?pageToken=" + escape(page.Next)
	}
	return nil, failure
}

func (r *rest) Commit(ctx context.Context, base *Table, change Change) (*Table, error) {
	t, err := r.exchange(ctx, base.Name, members{
		"identifier":   members{"namespace": r.config.levels(), "name": base.Name},
		"requirements": change.requirements(&base.Metadata),
		"updates":      change.updates(&base.Metadata),
	})
	if err != nil {
		return nil, fmt.Errorf("commit to table %s.%s: %w", r.config.Namespace, base.Name, err)
	}
	return t, nil
}

func (r *rest) Create(ctx context.Context, name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) (*Table, error) {
	t, err := r.create(ctx, name, r.creation(name, schema, spec, properties))
	if hasStatus(err, http.StatusConflict) {
		err = fmt.Errorf("%w: %w", ErrConflict, err)
	} else if hasStatus(err, http.StatusBadRequest) && r.location == "" {
		err = fmt.Errorf("%w; if the catalog wants a location, set catalog.location", err)
	}
	if err != nil {
		return nil, fmt.Errorf("create table %s.%s: %w", r.config.Namespace, name, err)
	}
	return t, nil
}

func (r *rest) creation(name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) members {
	properties = copyOf(properties)
	properties["format-version"] = "2"
	request := members{"name": name, "schema": schema, "partition-spec": spec, "properties": properties, "stage-create": false}
	if r.location != "" {
		request["location"] = r.location + "/" + name
	}
	return request
}

func (r *rest) create(ctx context.Context, name string, request members) (*Table, error) {
	at, err := r.connect(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.createNamespace(ctx, at); err != nil {
		return nil, err
	}
	var answer tableAnswer
	if err := r.client.call(ctx, at.namespace+"/tables", request, &answer); err != nil {
		return nil, err
	}
	t, err := r.table(at, name, answer)
	if err == nil && len(answer.Config)+len(answer.Credentials) == 0 { // some catalogs vend only with a load
		return r.exchange(ctx, name, nil)
	}
	return t, err
}

// createNamespace makes the levels that are missing. Only the last counts: a catalog may need no parents, or guard them.
func (r *rest) createNamespace(ctx context.Context, at *routes) (err error) {
	if !isMissing(r.client.call(ctx, at.namespace, nil, nil)) {
		return nil
	}
	levels := r.config.levels()
	for i := range levels {
		err = r.client.call(ctx, at.namespaces, members{"namespace": levels[:i+1], "properties": members{}}, nil)
	}
	if err != nil && !hasStatus(err, http.StatusConflict) {
		return fmt.Errorf("create its namespace: %w", err)
	}
	return nil
}

// probeTable is never committed. Its name is fixed, since some catalogs remember a staged table until the next of its name.
const probeTable = "sluice_probe"

func (r *rest) Check(ctx context.Context) error {
	at, err := r.connect(ctx)
	if err != nil {
		return err
	}
	// The configuration may be open to all, and the sink may have privileges only on tables.
	err = r.client.call(ctx, at.namespace, nil, nil)
	if hasStatus(err, http.StatusForbidden) {
		err = r.client.call(ctx, at.table(probeTable), nil, nil)
	}
	if err != nil && !isMissing(err) {
		return fmt.Errorf("look up the namespace %s: %w", r.config.Namespace, err)
	}
	location, files := r.probePlace(ctx, at)
	if location == "" {
		return nil
	}
	probe := location + "/" + storage.TempName()
	err = files.Replace(ctx, probe, []byte("probe"))
	if errors.Is(err, fs.ErrNotExist) { // another node's check has just removed the directory
		err = files.Replace(ctx, probe, []byte("probe"))
	}
	if err == nil {
		_, err = files.ReadAll(ctx, probe)
		err = errors.Join(err, files.Delete(ctx, probe))
	}
	if err != nil {
		return fmt.Errorf("try the storage of the catalog's tables: %w", err)
	}
	if !strings.HasPrefix(location, "s3") {
		_ = files.Delete(ctx, location) // the directory, if it is empty
	}
	return nil
}

// probePlace asks where and with which keys a new table would be written. The location is empty if that is unknown.
func (r *rest) probePlace(ctx context.Context, at *routes) (location string, _ storage.Files) {
	schema := iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "probe", Type: iceberg.PrimitiveTypes.String})
	request := r.creation(probeTable, schema, iceberg.NewPartitionSpec(), nil)
	request["stage-create"] = true
	var answer tableAnswer
	var m Metadata
	err := r.client.call(ctx, at.namespace+"/tables", request, &answer)
	if err == nil {
		m, err = parseMetadata(answer.Metadata)
	}
	if err == nil {
		return m.Location, r.files(at, &access{grant: answer.grant})
	}
	r.config.Log.Debug("the catalog does not stage a table", "err", err)
	if r.location != "" && (r.config.OwnCredentials || !strings.HasPrefix(r.location, "s3")) {
		return r.location + "/" + probeTable, r.stores.Files(nil)
	}
	return "", nil
}
