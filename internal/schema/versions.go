package schema

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
)

// What Versions returns at most.
const maxVersions, maxVersionsBytes = 100, 32 << 20

// Versions returns the versions of the subject of a value's schema, oldest first and with the soft-deleted.
// Of several subjects it takes the topic's own, and of too many versions the nearest. It leaves out what
// does not parse or the registry refuses, and so fails only in an outage.
func (t TopicDecoder) Versions(ctx context.Context, data, header []byte) (all []Schema, _ error) {
	c, _, err := t.open(ctx, valueSchemas, data, header)
	if err != nil {
		return nil, outageOf(err)
	}
	var own Version
	var numbers []int
	if err := t.d.ask(ctx, false, func(ctx context.Context) (err error) {
		if own, err = t.versionOf(ctx, *c.holder); own.Subject != "" {
			numbers, err = t.d.client.allVersions(ctx, own.Subject)
		}
		return outageOf(err)
	}); err != nil || len(numbers) == 0 {
		return nil, outageOf(err)
	}
	distance := func(n int) int { return max(n-own.Version, own.Version-n) }
	slices.SortStableFunc(numbers, func(a, b int) int { return cmp.Compare(distance(a), distance(b)) })
	found, bytes := map[int]Schema{}, int64(0)
	for _, n := range numbers[:min(len(numbers), maxVersions)] {
		other := c
		if n != own.Version {
			if other, err = t.d.version(ctx, c.context, own.Subject, n); err != nil {
				return nil, err
			}
		}
		if other.Schema == nil {
			continue
		}
		if found[n], bytes = other.Schema, bytes+other.parsed.bytes; bytes > maxVersionsBytes {
			break
		}
	}
	for _, n := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[n])
	}
	return all, nil
}

// versionOf finds the subject and version of a schema. Without a subject there is none.
func (t TopicDecoder) versionOf(ctx context.Context, h holder) (Version, error) {
	client := t.d.client
	all, err := call[[]Version](ctx, client, http.MethodGet, h.id.pathWith("/versions", client.scope(h.context), true), nil)
	if len(all) == 0 || err != nil {
		return Version{}, err
	}
	rank := func(v Version) int {
		_, name := SplitSubject(v.Subject)
		return slices.Index([]bool{name == t.topic+"-value", ofTopicAndRecord(name, t.topic), !ofTopic(name), true}, true)
	}
	v := slices.MinFunc(all, func(a, b Version) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Subject, b.Subject), b.Version-a.Version)
	})
	_, name := SplitSubject(v.Subject)
	v.Subject = client.scope(h.context) + name
	return v, nil
}

// version returns no schema for one that is refused or does not parse.
func (d *Decoder) version(ctx context.Context, in, subject string, number int) (c candidate, err error) {
	var v Version
	if err = d.ask(ctx, false, func(ctx context.Context) (err error) {
		v, err = d.client.Version(ctx, subject, number)
		return outageOf(err)
	}); err == nil && v.ID != 0 {
		c, err = d.in(ctx, in, ID{Number: v.ID})
	}
	return c, outageOf(err)
}
