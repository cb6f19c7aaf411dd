package elasticsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
)

// Verify implements api.Verifier. Every host must answer. Writing a document would create
// the index, so writability is inferred from privileges and settings, where the user may read them.
func (k *sink) Verify(ctx context.Context) error {
	products, errs := make([]string, len(k.hosts)), make([]error, len(k.hosts))
	var all sync.WaitGroup
	for n, host := range k.hosts {
		all.Go(func() {
			defer k.env.Recover()
			products[n], errs[n] = k.client.identify(ctx, host)
		})
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	if old(products[0]) {
		return fmt.Errorf("%s is %s; the sink needs Elasticsearch 7 or later, or OpenSearch", k.hosts[0], products[0])
	}
	index, err := k.index.example()
	if err != nil {
		return err
	}
	v := &verification{client: k.client, host: k.hosts[0], index: index, byHeader: k.index.byHeader(), create: k.create,
		openSearch: strings.HasPrefix(products[0], "OpenSearch")}
	v.checked = []string{"reachable"}
	if products[0] != "" {
		v.checked[0] += " (" + products[0] + ")"
	} else {
		v.unchecked = []string{"the server's product and version"}
	}
	if k.authorization != "" {
		v.checked = append(v.checked, "credentials not refused")
	}
	if k.javaIndex != nil {
		v.unchecked = append(v.unchecked, "the indexes, which a Java class names")
	} else if err := v.run(ctx); err != nil {
		return err
	}
	k.checked, k.unchecked = strings.Join(v.checked, ", "), strings.Join(v.unchecked, ", ")
	return nil
}

// Verified implements api.PartialVerifier.
func (k *sink) Verified() (checked, unchecked string) { return k.checked, k.unchecked }

// old reports whether product still needs mapping types.
func old(product string) bool {
	var major int
	_, err := fmt.Sscanf(product, "Elasticsearch %d.", &major)
	return err == nil && major < 7
}

// verification checks whether an event of this moment could be indexed.
type verification struct {
	*client
	host               hostURL
	index              string
	byHeader, create   bool
	openSearch         bool
	missing            bool // the index is known not to exist
	checked, unchecked []string
}

func (v *verification) run(ctx context.Context) error {
	if v.byHeader {
		v.unchecked = append(v.unchecked, "the indexes and permission to write to them (headers choose them)")
		return nil
	}
	for _, step := range []struct {
		check func(context.Context) error
		what  string
	}{
		{v.blocks, "the state of index " + v.index},
		{v.autoCreate, "whether a missing index is created"},
		{v.privileges, "permission to write"},
	} {
		var status *statusError
		switch err := step.check(ctx); {
		case errors.Is(err, errors.ErrUnsupported), errors.As(err, &status) && status.code != http.StatusUnauthorized:
			v.unchecked = append(v.unchecked, step.what) // the server lacks that API, or the user may not use it
		case err != nil:
			return err
		}
	}
	return nil
}

// blocks fails if the index is closed or read-only.
func (v *verification) blocks(ctx context.Context) error {
	var indexes map[string]struct{ Settings map[string]any }
	err := v.call(ctx, v.host, get("/"+url.PathEscape(v.index)+"/_settings?flat_settings=true"), &indexes)
	if v.missing = hasStatus(err, http.StatusNotFound); v.missing {
		return nil
	}
	if err != nil {
		return err
	}
	found, ok := indexes[v.index]
	if !ok { // an alias or data stream, whose older indexes may well be read-only
		return errors.ErrUnsupported
	}
	if found.Settings["index.verified_before_close"] == "true" {
		return fmt.Errorf("index %s is closed; open it", v.index)
	}
	for _, block := range []string{"index.blocks.write", "index.blocks.read_only", "index.blocks.read_only_allow_delete"} {
		if found.Settings[block] == "true" {
			return fmt.Errorf("index %s has %s set; free disk space on the server, or remove the block", v.index, block)
		}
	}
	v.checked = append(v.checked, "index "+v.index+" is open for writes")
	return nil
}

// autoCreate fails if the index is missing and the cluster creates none.
func (v *verification) autoCreate(ctx context.Context) error {
	if !v.missing {
		return nil
	}
	type level struct {
		Action struct {
			AutoCreate string `json:"auto_create_index"`
		}
	}
	var levels struct{ Transient, Persistent, Defaults level }
	if err := v.call(ctx, v.host, get("/_cluster/settings?include_defaults=true&filter_path=*.action.auto_create_index"), &levels); err != nil {
		return err
	}
	switch cmp.Or(levels.Transient.Action.AutoCreate, levels.Persistent.Action.AutoCreate, levels.Defaults.Action.AutoCreate) {
	case "true":
		v.checked = append(v.checked, "index "+v.index+" is missing and automatic creation is on")
		return nil
	case "false":
		return fmt.Errorf("index %s does not exist, and action.auto_create_index is false; create the index, or allow it in that setting", v.index)
	}
	return errors.ErrUnsupported // a list of patterns
}

// privileges asks Elasticsearch's security API. OpenSearch has no equivalent that is sure to write nothing.
func (v *verification) privileges(ctx context.Context) error {
	if v.openSearch || v.authorization == "" {
		return errors.ErrUnsupported
	}
	question, err := json.Marshal(map[string]any{"index": []any{map[string]any{
		"names": []string{v.index}, "privileges": []string{"index", "create", "create_doc", "create_index", "auto_configure"},
	}}})
	if err != nil {
		return err
	}
	var answer struct{ Index map[string]map[string]bool }
	if err := v.call(ctx, v.host, request{http.MethodPost, "/_security/user/_has_privileges", "application/json", question}, &answer); err != nil {
		return err
	}
	has, ok := answer.Index[v.index]
	switch {
	case !ok:
		return errors.ErrUnsupported
	case !has["create_doc"]:
		return fmt.Errorf("the user may not write to index %s; grant the privileges index and create_index on it", v.index)
	case !v.create && !has["create"] && !has["index"]:
		return fmt.Errorf("the user may only create documents in index %s; set opType = create, or grant the privilege index", v.index)
	case v.missing && !has["create_index"] && !has["auto_configure"]:
		return fmt.Errorf("index %s does not exist, and the user may not create it; create it, or grant the privilege create_index", v.index)
	}
	v.checked = append(v.checked, "the user may write to "+v.index)
	return nil
}
