package registry

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// wanted applies the parameters deleted and deletedOnly.
func (c *call) wanted(entries []*entry) []*entry {
	only, also := c.flag("deletedOnly"), c.flag("deleted")
	return where(entries, func(e *entry) bool { return e.Deleted == only || also && !only })
}

func (c *call) visible(entries []*entry) []*entry {
	return where(entries, func(e *entry) bool { return c.allow(List, e.Subject) == nil })
}

func (c *call) errNoSubject() error { return Refuse(noSubject, "Subject '%s' not found.", c.subject) }

func (c *call) contextNames() []string {
	return slices.Compact(append([]string{schema.DefaultContext}, slices.Sorted(maps.Keys(c.contexts))...))
}

func (c *call) listContexts() (any, error) { return page(c, c.contextNames()) }

// prefixed lists the subjects with the parameter subjectPrefix, in which :*: is any context.
func (c *call) prefixed(byDefault string) []string {
	prefix, anywhere := strings.CutPrefix(cmp.Or(c.query.Get("subjectPrefix"), byDefault), ":*:")
	anywhere = anywhere && c.context == schema.DefaultContext
	context, prefix := schema.SplitSubject(schema.Qualify(c.context, prefix))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.subjects)), func(subject string) bool {
		in, name := schema.SplitSubject(subject)
		return !anywhere && in != context || !strings.HasPrefix(name, prefix) || len(c.wanted(c.subjects[subject])) == 0 || c.allow(List, subject) != nil
	})
}

func (c *call) listSubjects() (any, error) {
	return page(c, slices.DeleteFunc(c.prefixed(":*:"), func(subject string) bool { return c.flag("deletedOnly") && len(live(c.subjects[subject])) > 0 }))
}

func (c *call) listSchemas() (any, error) {
	var all []*entry
	for _, subject := range c.prefixed("") {
		versions := c.wanted(c.subjects[subject])
		if c.flag("latestOnly") {
			versions = versions[len(versions)-1:]
		}
		all = append(all, versions...)
	}
	return page(c, all)
}

func numbers(entries []*entry) (versions []int) {
	for _, e := range entries {
		versions = append(versions, e.Version)
	}
	return versions
}

func (c *call) listVersions() (any, error) {
	versions := c.wanted(c.subjects[c.subject])
	if len(versions) == 0 {
		return nil, c.errNoSubject()
	}
	return page(c, numbers(versions))
}

func (c *call) wantsLatest() bool { return strings.EqualFold(c.arg, "latest") || c.arg == "-1" }

// version finds the version that the path names.
func (c *call) version(among []*entry) (*entry, error) {
	number, err := strconv.ParseInt(c.arg, 10, 32)
	at, found := position(among, int(number))
	switch {
	case !c.wantsLatest() && (err != nil || number < 1):
		return nil, Refuse(invalidVersion, "The specified version '%.40s' is not a valid version id. Use a number from 1, or latest", c.arg)
	case len(among) == 0:
		return nil, c.errNoSubject()
	case c.wantsLatest():
		return last(among), nil
	case !found:
		return nil, Refuse(noVersion, "Version %d not found.", number)
	}
	return among[at], nil
}

// show returns a copy of e in the format that is asked for.
func (c *call) show(e *entry) (entry, error) {
	shown, format := *e, c.query.Get("format")
	if format == "" {
		return shown, nil
	}
	parsed, err := c.parse(e.plain())
	if err == nil {
		shown.Text, err = formats.Render(parsed, format)
	}
	if shown.Text = cmp.Or(shown.Text, e.Text); err != nil {
		return shown, Refuse(invalidSchema, "Invalid schema %d: %v", e.ID, err)
	}
	return shown, nil
}

// textOf answers with only the schema of get's entry.
func textOf(get func(*call) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		answer, err := get(c)
		e, _ := answer.(entry)
		return []byte(e.Text), err
	}
}

func (c *call) getVersion() (any, error) {
	e, err := c.version(c.wanted(c.subjects[c.subject]))
	if err != nil {
		return nil, err
	}
	return c.show(e)
}

func (c *call) referencedBy() (any, error) {
	e, err := c.version(c.subjects[c.subject])
	if err != nil {
		return nil, err
	}
	return page(c, c.referrers(e, false))
}

func (c *call) getByMetadata() (any, error) {
	versions, values := c.wanted(c.subjects[c.subject]), c.query["value"]
	if len(versions) == 0 {
		return nil, c.errNoSubject()
	}
	for i, name := range c.query["key"] {
		versions = where(versions, func(e *entry) bool { return i < len(values) && e.Metadata.property(name) == values[i] })
	}
	if len(versions) == 0 {
		return nil, Refuse(noSchema, "Schema not found")
	}
	return c.show(last(versions))
}

// readable returns those holders of an id that the caller may see, at least one.
func (c *call) readable(holders []*entry) ([]*entry, error) {
	if len(holders) == 0 {
		return nil, Refuse(noSchema, "Schema %.40s not found", c.arg)
	}
	if seen := c.visible(holders); len(seen) > 0 {
		return seen, nil
	}
	_ = c.allow(Read, holders[0].Subject) // for the audit log; the caller does not learn the subject
	return nil, Refuse(Forbidden, "Schema %.40s is only in subjects that you may not read", c.arg)
}

// holders finds the id of the path. An unqualified subject is also looked for in the other
// contexts, since a deserializer knows no context.
func (c *call) holders() (all, ofSubject []*entry, err error) {
	id, _ := strconv.Atoi(c.arg)
	subject := c.query.Get("subject")
	home, name := schema.SplitSubject(schema.Qualify(c.context, subject))
	contexts := []string{home}
	if name != "" && name == subject && home == schema.DefaultContext {
		contexts = c.contextNames()
	}
	for _, context := range contexts {
		ofSubject = c.visible(where(c.subjects[schema.Qualify(context, name)], func(e *entry) bool { return e.ID == id }))
		if len(ofSubject) > 0 {
			home = context
			break
		}
	}
	all, err = c.readable(c.byID[schema.ContextID{Context: home, ID: id}])
	return all, ofSubject, err
}

func (c *call) getByID() (any, error) {
	all, ofSubject, err := c.holders()
	if err != nil {
		return nil, err
	}
	shown, err := c.show(slices.Concat(ofSubject, live(all), all)[0])
	shown.ID = 0
	return shown, err
}

func (c *call) subjectsOfID() (any, error) {
	all, _, err := c.holders()
	if err != nil {
		return nil, err
	}
	subjects := map[string]bool{}
	for _, e := range c.wanted(all) {
		subjects[e.Subject] = true
	}
	return page(c, slices.Sorted(maps.Keys(subjects)))
}

func (c *call) versionsOfID() (any, error) {
	all, _, err := c.holders()
	if err != nil {
		return nil, err
	}
	var versions []config
	for _, e := range c.wanted(all) {
		versions = append(versions, config{"subject": e.Subject, "version": e.Version})
	}
	return page(c, versions)
}

func (c *call) holdersOfGUID() ([]*entry, error) {
	guid := strings.ToLower(c.arg)
	return c.readable(where(c.byGUID[guid], func(e *entry) bool { return e.GUID == guid }))
}

func (c *call) getByGUID() (any, error) {
	all, err := c.holdersOfGUID()
	if err != nil {
		return nil, err
	}
	shown, err := c.show(append(live(all), all...)[0])
	shown.References = slices.Clone(shown.References)
	for i, r := range shown.References { // the answer names no context
		shown.References[i].Subject = schema.Qualify(schema.ContextOf(shown.Subject), r.Subject)
	}
	shown.Subject, shown.Version, shown.ID = "", 0, 0
	return shown, err
}

func (c *call) idsOfGUID() (any, error) {
	all, err := c.holdersOfGUID()
	var ids []schema.ContextID
	for _, e := range all {
		if !slices.Contains(ids, e.contextID()) {
			ids = append(ids, e.contextID())
		}
	}
	return ids, err
}
