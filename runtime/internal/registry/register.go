package registry

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// candidate is the schema of a request, with its text as it would be stored.
type candidate struct {
	entry
	sent    schema.Definition
	imports []schema.Import
	parsed  schema.Schema
	// loose says that it equals a version whose normalized text is the same.
	loose bool
	// numbering is that of the sender's records; see formats.Numbering.
	numbering string
	parse     schema.ParseFunc
}

func (s *State) imports(v schema.Version) ([]schema.Import, error) {
	return schema.Imports(v, func(subject string, version int) (schema.Version, error) {
		if e := s.find(subject, version); e != nil {
			return e.plain(), nil
		}
		return schema.Version{}, fmt.Errorf("subject %s has no version %d", subject, version)
	})
}

// parseText parses once the call has the memory for its largest schema. It holds two parsed ones at most.
func (c *call) parseText(d schema.Definition, imports []schema.Import) (schema.Schema, error) {
	if more := schema.ParsingBytes(d, imports) + schema.ParsedBytes(d, imports) - c.reserved; more > 0 {
		c.memory.Wait(more, nil)
		c.reserved += more
	}
	return formats.Parse(d, imports)
}

func (c *call) parse(v schema.Version) (schema.Schema, error) {
	imports, err := c.imports(v)
	if err != nil {
		return nil, err
	}
	return c.parseText(v.Definition, imports)
}

func errInvalid(err error) error {
	return Refuse(invalidSchema, "Invalid schema: %.2000s", err.Error())
}

// sentEntry reads the request's schema, and pins its references to the latest version.
func (c *call) sentEntry() (entry, error) {
	var sent entry
	if err := c.read(&sent); err != nil {
		return sent, err
	}
	if len(sent.Text) > schema.MaxBytes || len(sent.References) > schema.MaxReferences {
		return sent, errInvalid(fmt.Errorf("the limits are %d MiB and %d references", schema.MaxBytes>>20, schema.MaxReferences))
	}
	for i, r := range sent.References {
		subject := schema.Qualify(schema.ContextOf(c.subject), r.Subject)
		if err := c.allow(Read, subject); err != nil {
			return sent, err
		}
		if latest := last(live(c.subjects[subject])); r.Version == schema.Latest && latest != nil {
			sent.References[i].Version = latest.Version
		}
	}
	sent.Type = sent.Format()
	return entry{Subject: c.subject, Version: sent.Version, ID: sent.ID, content: sent.content}, nil
}

// candidate parses by the lax rules, so that clients still find what another registry accepted.
func (c *call) candidate() (*candidate, error) {
	e, err := c.sentEntry()
	if err != nil {
		return nil, err
	}
	n := &candidate{entry: e, sent: e.Definition, parse: c.parseText}
	if n.imports, err = c.imports(e.plain()); err == nil {
		n.parsed, err = n.parse(n.sent, n.imports)
	}
	if err != nil {
		return nil, errInvalid(err)
	}
	normalize := c.flag("normalize") || c.effectiveConfig(c.subject)["normalize"] == true
	if !c.flag("normalize") || formats.IsDescriptor(n.sent) { // Java's serializer counts no map entries if it normalizes
		n.numbering = formats.Numbering(n.parsed)
	}
	n.Text, n.loose = n.parsed.Text(normalize && n.numbering == ""), normalize || n.Type == schema.Avro || formats.IsDescriptor(n.sent)
	if normalize {
		n.References = sortedReferences(n.References)
	}
	return n, nil
}

// validate applies the rules for a new schema, also to the text that is stored.
func (n *candidate) validate() error {
	for _, d := range []schema.Definition{n.sent, n.Definition} {
		if _, err := formats.ParseNew(d, n.imports); err != nil {
			return errInvalid(err)
		}
	}
	return nil
}

func sortedReferences(refs []schema.Reference) []schema.Reference {
	return slices.SortedFunc(slices.Values(refs), func(a, b schema.Reference) int { return strings.Compare(a.Name, b.Name) })
}

// reprint identifies a stored text.
type reprint struct{ text, numbering [sha256.Size]byte }

func reprintOf(text, numbering string) reprint {
	return reprint{sha256.Sum256([]byte(text)), sha256.Sum256([]byte(numbering))}
}

// among returns the newest version that is n, or nil. One without a numbering will do: readers allow for any there.
func (n *candidate) among(versions []*entry) *entry {
	if e := n.numbered(n.numbering, versions); e != nil || n.numbering == "" {
		return e
	}
	return n.numbered("", versions)
}

// numbered returns the newest version that is n with a numbering, or nil. Metadata and rules count if n has them.
func (n *candidate) numbered(numbering string, versions []*entry) *entry {
	versions = where(versions, func(e *entry) bool {
		return e.Type == n.Type && slices.Equal(sortedReferences(e.References), sortedReferences(n.References)) &&
			(n.Metadata == nil || sameJSON(n.Metadata, e.Metadata)) && (n.RuleSet == nil || sameJSON(content{RuleSet: n.RuleSet}, content{RuleSet: e.RuleSet}))
	})
	asSent := numbering == formats.Numbering(n.parsed)
	if e := last(where(versions, func(e *entry) bool { return e.Text == n.Text || asSent && e.Text == n.sent.Text })); e != nil {
		return e
	}
	wanted := reprintOf(n.parsed.Text(n.loose), numbering)
	for _, e := range slices.Backward(versions) {
		printed, known := e.prints.Load(n.loose)
		if !known {
			if stored, err := n.parse(e.Definition, n.imports); err == nil {
				printed = reprintOf(stored.Text(n.loose), formats.Numbering(stored))
			}
			e.prints.Store(n.loose, printed)
		}
		if printed == wanted {
			return e
		}
	}
	return nil
}

func (c *call) lookup() (any, error) {
	versions := c.wanted(c.subjects[c.subject])
	if len(versions) == 0 {
		return nil, c.errNoSubject()
	}
	n, err := c.candidate()
	if err != nil {
		return nil, err
	}
	if e := n.among(versions); e != nil {
		return c.show(e)
	}
	return nil, cmp.Or(n.validate(), Refuse(noSchema, "Schema not found"))
}

// inherit gives n the metadata and rules of the latest version, unless it has its own.
func (n *candidate) inherit(latest *entry) {
	if latest == nil {
		return
	}
	if n.Metadata = cmp.Or(n.Metadata, latest.Metadata); n.RuleSet == nil {
		n.RuleSet = latest.RuleSet
	}
}

// incompatibilities compares a valid n with versions, by the subject's level.
func (c *call) incompatibilities(n *candidate, versions []*entry) ([]string, error) {
	if err := n.validate(); err != nil {
		return nil, err
	}
	n.inherit(last(live(c.subjects[c.subject])))
	config := c.effectiveConfig(c.subject)
	var earlier []schema.Version
	for _, e := range versions {
		if group := config.text("compatibilityGroup"); group == "" || e.Metadata.property(group) == n.Metadata.property(group) {
			earlier = append(earlier, e.plain())
		}
	}
	problems, err := formats.Incompatibilities(config.text(levelName), n.Type, n.parsed, earlier, c.parse)
	if err != nil {
		return []string{err.Error()}, nil
	}
	return problems, nil
}

func (c *call) check() (any, error) {
	versions := live(c.subjects[c.subject])
	if c.arg != "" && (len(versions) > 0 || !c.wantsLatest()) {
		e, err := c.version(versions)
		if len(versions) == 0 {
			err = Refuse(noVersion, "Version %.40s not found.", c.arg)
		}
		if err != nil {
			return nil, err
		}
		versions = []*entry{e}
	}
	n, err := c.candidate()
	if err != nil {
		return nil, err
	}
	problems, err := c.incompatibilities(n, versions)
	verdict := schema.Verdict{Compatible: len(problems) == 0}
	if c.flag("verbose") {
		verdict.Messages = append([]string{}, problems...)
	}
	return verdict, err
}

func (c *call) register() (any, error) {
	add := c.addVersion
	if c.effectiveMode(c.subject) == importMode {
		add = c.importVersion
	}
	e, err := add()
	if err != nil {
		return nil, err
	}
	shown, err := c.show(e)
	return struct {
		ID      int    `json:"id"`
		Version int    `json:"version"`
		GUID    string `json:"guid"`
		content
	}{e.ID, e.Version, e.GUID, shown.content}, err
}

func (c *call) nextVersion() int {
	if e := last(c.subjects[c.subject]); e != nil {
		return e.Version + 1
	}
	return 1
}

func (c *call) addVersion() (*entry, error) {
	n, err := c.candidate()
	if err != nil {
		return nil, err
	}
	versions := live(c.subjects[c.subject])
	e := n.among(versions)
	if e == nil || n.ID > 0 && n.ID != e.ID {
		return c.addNew(n, versions)
	}
	// Only a version with the sender's numbering makes all of its records unambiguous.
	if n.numbering != "" && n.numbered(n.numbering, versions) == nil {
		if own, err := c.addNew(n, versions); err == nil {
			return own, nil
		}
		c.records = nil
	}
	return e, nil
}

func (c *call) addNew(n *candidate, versions []*entry) (*entry, error) {
	if err := c.writable(); err != nil {
		return nil, err
	}
	if n.ID > 0 || n.Version > 0 && n.Version != c.nextVersion() {
		return nil, Refuse(NotPermitted, "Subject %s is not in import mode, so the registry chooses the id and version", c.subject)
	}
	problems, err := c.incompatibilities(n, versions)
	if err != nil {
		return nil, err
	}
	if len(problems) > 0 {
		return nil, Refuse(incompatible, "Schema being registered is incompatible with an earlier schema for subject %q, whose level is %s: %s",
			c.subject, c.effectiveConfig(c.subject).text(levelName), strings.Join(problems, "; "))
	}
	context := schema.ContextOf(c.subject)
	n.Version, n.ID = c.nextVersion(), c.ids.next(context)
	for _, e := range c.byGUID[n.guid()] {
		if schema.ContextOf(e.Subject) == context && sameJSON(e.content, n.content) {
			n.ID = e.ID
			break
		}
	}
	for _, old := range c.subjects[c.subject] {
		if old.Deleted && old.ID == n.ID && len(c.referrers(old, true)) == 0 {
			c.write(old.key().with(nil))
		}
	}
	return &n.entry, c.store(&n.entry)
}

// importVersion keeps a schema as it comes, but for JSON's white space: its GUID is a hash of that text.
func (c *call) importVersion() (*entry, error) {
	e, err := c.sentEntry()
	switch {
	case err != nil:
		return nil, err
	case e.Text == "":
		return nil, Refuse(invalidSchema, "Invalid schema: it is empty")
	case e.ID <= 0:
		if n, err := c.candidate(); err == nil {
			if known := n.among(live(c.subjects[c.subject])); known != nil {
				return known, nil
			}
		}
		return nil, Refuse(NotPermitted, "Subject %s is in import mode, so a new schema needs an id", c.subject)
	}
	if compact := new(bytes.Buffer); json.Compact(compact, []byte(e.Text)) == nil {
		e.Text = compact.String()
	}
	for _, holder := range c.byID[e.contextID()] {
		if !sameJSON(holder.content, e.content) {
			return nil, Refuse(NotPermitted, "Id %d names another schema", e.ID)
		}
		if holder.Subject == e.Subject && !holder.Deleted && (e.Version <= 0 || e.Version == holder.Version) {
			return holder, nil
		}
	}
	if e.Version <= 0 {
		e.Version = c.nextVersion()
	}
	if taken := c.find(e.Subject, e.Version); taken != nil && taken.ID != e.ID {
		return nil, Refuse(NotPermitted, "Version %d of %s is another schema; delete it permanently first", e.Version, e.Subject)
	}
	return &e, c.store(&e)
}

func (c *call) store(e *entry) error {
	if e.ID > math.MaxInt32 || e.Version > math.MaxInt32 {
		return Refuse(NotPermitted, "An id or version must be below 2^31")
	}
	if c.bytes+len(c.body) > maxStateBytes {
		return Refuse(NotPermitted, "The registry holds its limit of %d MiB; delete unused subjects permanently", maxStateBytes>>20)
	}
	e.hash = e.guid()
	e.GUID = e.hash
	// Two schemas can hash alike, as one text in two formats does.
	for _, other := range c.byGUID[e.hash] {
		if sameJSON(other.content, e.content) {
			e.GUID = other.GUID
			break
		}
		e.GUID = schema.ID{GUID: md5.Sum(encode(e))}.String()
	}
	if context := schema.ContextOf(e.Subject); context != schema.DefaultContext && !c.contexts[context] {
		c.write(key{Type: contextKey, Tenant: "default", Context: context}.with(config{"tenant": "default", "context": context}))
	}
	c.write(e.record())
	return nil
}
