package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const (
	contextsPath = "/contexts"
	// maxContexts is how many contexts are searched for an id.
	maxContexts = 1000
)

// holder is a context that has an id. Each context counts its ids from 1, and a record names none.
type holder struct {
	context  string
	id       ID
	subjects []string // without the context; nil if unknown
	parsed   *parsed  // nil unless the query wants schemas
}

func (h holder) has(subject string) bool { return slices.Contains(h.subjects, subject) }

// ofTopic reports whether a subject is named as TopicNameStrategy does.
func ofTopic(subject string) bool {
	return strings.HasSuffix(subject, "-value") || strings.HasSuffix(subject, "-key")
}

// ofTopicAndRecord reports whether a subject is named as TopicRecordNameStrategy does for topic.
func ofTopicAndRecord(subject, topic string) bool {
	name, ok := strings.CutPrefix(subject, topic+"-")
	return ok && !strings.Contains(name, "-") && !ofTopic(subject)
}

func (h holder) hasRecordOf(topic string) bool {
	return slices.ContainsFunc(h.subjects, func(s string) bool { return ofTopicAndRecord(s, topic) })
}

func (h holder) servesAnyTopic() bool {
	return slices.ContainsFunc(h.subjects, func(s string) bool { return !ofTopic(s) })
}

func where[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

var errHidden = errors.New("it is only in subjects that this host may not read")

// isMissing reports whether err is about one id, and not about the registry.
func isMissing(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrIncomplete) || errors.Is(err, errHidden)
}

// home is the context of subjects that name none.
func (c *Client) home() string { return cmp.Or(c.context, DefaultContext) }

// scope is the parameter subject that selects a context.
func (c *Client) scope(context string) string {
	if context == c.home() {
		return ""
	}
	return ":" + context + ":"
}

func (id ID) pathWith(below, subject string, deleted bool) string {
	params := url.Values{}
	if subject != "" {
		params.Set("subject", subject)
	}
	if deleted {
		params.Set("deleted", "true")
	}
	return strings.TrimSuffix(id.path()+below+"?"+params.Encode(), "?")
}

// contexts lists those to search, home first. listed is false if the registry does not say.
func (c *Client) contexts(ctx context.Context) (all []string, listed bool, err error) {
	if c.context == "" {
		all, err = call[[]string](ctx, c, http.MethodGet, contextsPath, nil)
	}
	if len(all) > maxContexts {
		return nil, false, fmt.Errorf("%w: it has more than %d contexts; end its URL in /contexts/.NAME", ErrUnavailable, maxContexts)
	}
	others := where(all, func(name string) bool { return name != DefaultContext && strings.HasPrefix(name, ".") })
	return append([]string{c.home()}, others...), err == nil, outageOf(err)
}

// places lists the contexts that may have an id; see contexts.
func (c *Client) places(ctx context.Context, id ID) (all []holder, listed bool, _ error) {
	if id.Number != 0 {
		names, listed, err := c.contexts(ctx)
		for _, name := range names {
			all = append(all, holder{context: name, id: id})
		}
		return all, listed, err
	}
	// A GUID covers the names of references, and not what those are in each context.
	ids, err := call[[]ContextID](ctx, c, http.MethodGet, id.path()+"/ids", nil)
	for _, in := range ids[:min(len(ids), maxContexts)] {
		h := holder{context: cmp.Or(in.Context, DefaultContext), id: ID{Number: in.ID}}
		if h.context == c.context {
			return []holder{h}, true, nil
		}
		all = append(all, h)
	}
	return all, true, err
}

// search is the result of asking each place for its subjects with an id.
type search struct {
	found            []holder
	hidden           []string // the contexts that name no subject to this caller
	missing, refusal error    // the first of each
}

func (c *Client) search(ctx context.Context, places []holder, deleted bool) (s search, _ error) {
	for _, h := range places {
		subjects, err := call[[]string](ctx, c, http.MethodGet, h.id.pathWith("/subjects", c.scope(h.context), deleted), nil)
		for _, subject := range subjects {
			_, name := SplitSubject(subject)
			h.subjects = append(h.subjects, name)
		}
		switch {
		case isMissing(err):
			s.missing = cmp.Or(s.missing, err)
		case outageOf(err) != nil:
			return s, err
		case len(subjects) == 0:
			s.hidden, s.refusal = append(s.hidden, h.context), cmp.Or(s.refusal, err)
		default:
			s.found = append(s.found, h)
		}
	}
	return s, nil
}

// members returns the contexts in which id is a version of subject, at least one.
func (c *Client) members(ctx context.Context, id ID, subject string) ([]holder, error) {
	places, _, err := c.places(ctx, id)
	if err != nil {
		return nil, err
	}
	s, err := c.search(ctx, places, false)
	if own := where(s.found, func(h holder) bool { return h.has(subject) }); len(own) > 0 {
		return own, nil
	}
	if len(s.found)+len(s.hidden) > 0 {
		s.missing = nil
	}
	return nil, cmp.Or(err, s.refusal, s.missing, errNotOf(id, subject))
}

func errNotOf(id ID, subject string) error {
	return fmt.Errorf("schema %s is not a version of subject %s", id, subject)
}

// contextsWith returns the contexts that have a subject.
func (c *Client) contextsWith(ctx context.Context, subject string) (all []holder, _ error) {
	names, _, err := c.contexts(ctx)
	for i := 0; i < len(names) && err == nil; i++ {
		var versions []int
		if versions, err = c.allVersions(ctx, c.scope(names[i])+subject); len(versions) > 0 {
			all = append(all, holder{context: names[i]})
		}
	}
	return all, err
}

// allVersions includes the soft-deleted. It fails only in an outage.
func (c *Client) allVersions(ctx context.Context, subject string) ([]int, error) {
	versions, err := call[[]int](ctx, c, http.MethodGet, subjectPath(subject)+"/versions?deleted=true", nil)
	if isMissing(err) {
		err = nil
	}
	return versions, outageOf(err)
}

// writers returns the contexts whose schema may have written a key or value, at least one.
func (c *Client) writers(ctx context.Context, q query) ([]holder, error) {
	places, listed, err := c.places(ctx, q.id)
	switch {
	case outageOf(err) != nil:
		return nil, err
	case len(places) == 0:
		return []holder{{context: c.home(), id: q.id}}, nil
	case !listed:
		if places[0].context, err = c.contextFor(ctx, q); err != nil {
			return nil, err
		}
	}
	if len(places) == 1 && q.kind == valueSchemas {
		return places, nil
	}
	s, err := c.search(ctx, places, true)
	switch {
	case err != nil:
		return nil, err
	case len(s.found) > 0:
		return c.narrow(ctx, q, s)
	case len(s.hidden) > 0 && s.refusal == nil && q.kind == keySchemas && c.forbids(ctx, q.id, s.hidden[0]): // a binary key must not stop an edge host
		return nil, fmt.Errorf("%w: schema %s: %w", ErrUnavailable, q.id, errHidden)
	case len(s.hidden) > 0: // fetching the schema may still be allowed
		return where(places, func(h holder) bool { return slices.Contains(s.hidden, h.context) }), nil
	}
	return nil, s.missing
}

func (c *Client) forbids(ctx context.Context, id ID, context string) bool {
	_, err := c.byID(ctx, id, c.scope(context))
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Status() == http.StatusForbidden
}

// contextFor leaves the search to a registry that lists no contexts, as Confluent's deserializers do.
func (c *Client) contextFor(ctx context.Context, q query) (string, error) {
	if q.name == "" {
		return c.home(), nil
	}
	subjects, err := call[[]string](ctx, c, http.MethodGet, q.id.pathWith("/subjects", q.subject(), true), nil)
	if isMissing(err) {
		err = nil
	}
	return ContextOf(cmp.Or(subjects...)), outageOf(err)
}

// narrow keeps the contexts that the topic's subjects point to.
func (c *Client) narrow(ctx context.Context, q query, s search) ([]holder, error) {
	if own := where(s.found, func(h holder) bool { return h.has(q.subject()) }); len(own) > 0 {
		return own, nil
	}
	if own := where(s.found, func(h holder) bool { return h.hasRecordOf(q.name) }); len(own) > 0 {
		return own, nil
	}
	if len(s.hidden) > 0 && q.id.Number != 0 && !slices.ContainsFunc(s.found, holder.servesAnyTopic) {
		return nil, fmt.Errorf("%w: id %s is also in context %s, whose subjects you may not read", ErrAmbiguous, q.id, s.hidden[0])
	}
	if q.name == "" || q.id.Number == 0 || len(s.found) == 1 && s.missing == nil {
		return s.found, nil
	}
	homes, err := c.contextsWith(ctx, q.subject())
	if len(homes) == 0 || err != nil {
		return s.found, err
	}
	isHome := func(h holder) bool {
		return slices.ContainsFunc(homes, func(home holder) bool { return home.context == h.context })
	}
	near := where(s.found, func(h holder) bool { return isHome(h) || h.context == DefaultContext && h.servesAnyTopic() })
	if len(near) == 0 { // the topic's context has lost the id, or has yet to get it
		return nil, cmp.Or(s.missing, errNotOf(q.id, q.subject()))
	}
	return near, nil
}

// source is the texts of a schema.
type source struct {
	Definition
	imports []Import
}

func (c *Client) source(ctx context.Context, h holder) (source, error) {
	v, err := c.byID(ctx, h.id, c.scope(h.context))
	if err != nil {
		return source{}, err
	}
	v.Subject = Qualify(h.context, v.Subject) // older registries name none
	imports, err := Imports(v, func(subject string, version int) (Version, error) {
		context, name := SplitSubject(subject)
		return c.Version(ctx, c.scope(context)+name, version)
	})
	return source{v.Definition, imports}, err
}
