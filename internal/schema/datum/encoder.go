package datum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// Loss is a set of ways in which a datum can hold less than its JSON.
type Loss uint8

// The losses.
const (
	UnknownMember Loss = 1 << iota // a record has no field for it
	FinerTime                      // a time has more digits than its unit
	RoundedNumber                  // a number has more digits than its type
	Mismatch                       // a value has another type; if kept it goes to Misfits, and else it is refused
)

// Encoder makes datums of JSON. It is not safe for concurrent use. Avro libraries take only
// Avro's own JSON encoding, drop unknown members, and expand nested defaults without a limit.
type Encoder struct {
	// Refuse are the losses that are errors, and Keep those that go to Unmapped. Others are ignored.
	Refuse, Keep Loss
	// CheckUnits refuses a time whose number was most likely meant in another unit.
	CheckUnits bool
	// Loose is for JSON without a schema, whose types are all nullable. A number or boolean and the string
	// that it prints as stand for each other, a number is no time, and a null is no unknown member.
	Loose bool
	// SkipNulls says, as Loose does, that a null is no unknown member.
	SkipNulls bool
	// OnUnknown, if set, is told of each unknown member that is kept.
	OnUnknown func(record *Type, name, value []byte)

	// Of the last value:
	Unmapped   Unmapped
	Unknown    int  // the number of unknown members
	Mismatched bool // a Mismatch was kept, or went into a String as its text
	// Misfits are the first maxMisfits values for which the datum has null. Each has the type that it does not fit.
	Misfits []Value

	members   [][]byte // a stack: for each open record, the JSON of each of its fields
	limit     int      // the length of dst at which the datum is too large
	steps     int
	exceeded  error // a limit, after which no other branch is tried
	inDefault bool  // where bytes are one character each
}

// maxSteps also counts the branches of unions, of which nested ones take exponential time.
const maxSteps = 2 * MaxValues

const maxMisfits = 1000

// bytesPerStep is what scanning a branch again costs.
const bytesPerStep = 256

// Append appends the datum of v, which is JSON. After an error dst is unchanged.
func (e *Encoder) Append(dst []byte, v Value) ([]byte, error) {
	e.limit, e.steps, e.exceeded = len(dst)+MaxBytes, 0, nil
	e.Unmapped, e.Unknown, e.Mismatched, e.Misfits = Unmapped{}, 0, false, nil
	out, err := e.value(dst, v.Type, v.Data, 0)
	if err != nil {
		return dst, err
	}
	return out, nil
}

// CheckDefaults fails unless the defaults of all the records fit their types and, together, the limits.
func CheckDefaults(records []*Type) (err error) {
	var out []byte
	e := Encoder{limit: MaxBytes}
	for _, t := range records {
		for i, f := range t.Fields {
			if f.Default == nil {
				continue
			}
			if out, err = e.missing(out, &t.Fields[i], 0); err != nil {
				return InField(f.Name, errors.New("its default: "+err.Error()))
			}
		}
	}
	return nil
}

func (e *Encoder) value(dst []byte, t *Type, value []byte, depth int) ([]byte, error) {
	switch e.steps++; {
	case e.steps > maxSteps:
		e.exceeded = ErrTooMany
	case depth > MaxDepth:
		e.exceeded = ErrTooDeep
	case len(dst) > e.limit: // defaults can make a datum much larger than its JSON
		e.exceeded = ErrTooLarge
	}
	switch {
	case e.exceeded != nil:
		return dst, e.exceeded
	case t.Kind == Union:
		return e.union(dst, t, value, depth)
	case t.Written != nil:
		return e.converted(dst, t, value, depth)
	case t.Kind == JSON && !e.inDefault:
		return AppendBytes(dst, value), nil
	case t.Kind == Record && value[0] == '{':
		return e.record(dst, t, value, depth+1)
	case t.Kind == Map && value[0] == '{', t.Kind == Array && value[0] == '[':
		return e.items(dst, t, value, depth+1)
	case t.Lenient:
		return e.lenientScalar(dst, t, value)
	case e.Loose:
		return e.looseScalar(dst, t, value)
	}
	return e.scalar(dst, t, value)
}

// union takes the first branch that fits. It also takes a value that is wrapped in the tag of its
// branch, as in Avro's own JSON encoding.
func (e *Encoder) union(dst []byte, t *Type, value []byte, depth int) ([]byte, error) {
	unmapped, unknown := e.Unmapped, e.Unknown
	try := func(i int, value []byte) ([]byte, error) {
		out, err := e.value(binary.AppendVarint(dst, int64(i)), t.Branches[i], value, depth)
		if err != nil {
			e.Unmapped, e.Unknown = unmapped, unknown
			e.steps += len(value) / bytesPerStep
		}
		return out, err
	}
	named, wrapped := e.unwrap(t, value)
	if named >= 0 && t.Tagged[named] {
		return try(named, wrapped)
	}
	nullAt := slices.IndexFunc(t.Branches, func(b *Type) bool { return b.Kind == Null })
	if nullAt >= 0 && value[0] == 'n' {
		return try(nullAt, value)
	}
	failure := errNoBranch
	for i := range t.Branches {
		if i == nullAt && i != named {
			continue
		}
		out, err := try(i, value)
		if err != nil && i == named {
			out, err = try(i, wrapped)
		}
		if failure = err; err == nil {
			return out, nil
		}
	}
	if nullAt < 0 || e.Keep&Mismatch == 0 || e.exceeded != nil || errors.Is(failure, errNoField) || errors.Is(failure, errRepeated) {
		return dst, failure
	}
	return e.mismatched(dst, t.Branches[1], value), nil
}

// mismatched appends the datum of Nullable(t) for a value that is none of t.
func (e *Encoder) mismatched(dst []byte, t *Type, value []byte) []byte {
	e.Mismatched = true
	switch {
	case t.Kind == Record && value[0] == '[' && isEmpty(value): // how PHP writes an empty object
		e.Unmapped.Add(value)
	case t.Kind == String && value[0] != '{' && value[0] != '[':
		dst, _ = ConvertToText(append(dst, ValueBranch), Value{Type: Any, Data: value, IsJSON: true}, t)
		return dst
	case len(e.Misfits) < maxMisfits:
		e.Misfits = append(e.Misfits, Value{Type: t, Data: value, IsJSON: true})
	}
	return append(dst, NullBranch)
}

func isEmpty(container []byte) bool {
	c := jsonscan.Open(container)
	return c.Next() == nil
}

var (
	errNoBranch = errors.New("no branch of the union fits")
	errNoField  = errors.New("the schema has no field")
	errRepeated = errors.New("it is repeated, and one row cannot hold both objects or lists: correct the record")
)

// unwrap returns the branch that the only member of value names, or -1. JSON that may be of any
// type has no such wrappers.
func (e *Encoder) unwrap(t *Type, value []byte) (branch int, wrapped []byte) {
	if value[0] != '{' || e.inDefault || e.Keep&Mismatch != 0 {
		return -1, nil
	}
	c := jsonscan.Open(value)
	if key := c.Next(); key != nil {
		tag, _ := unquote(key) // no tag is empty
		if branch = slices.IndexFunc(t.Branches, func(b *Type) bool { return b.Tag() == string(tag) }); branch >= 0 {
			if wrapped = c.Next(); c.Next() == nil {
				return branch, wrapped
			}
		}
	}
	return -1, nil
}

func (e *Encoder) record(dst []byte, t *Type, object []byte, depth int) (_ []byte, err error) {
	base := len(e.members)
	e.members = slices.Grow(e.members, len(t.Fields))[:base+len(t.Fields)]
	defer func() {
		clear(e.members[base:])
		e.members = e.members[:base]
	}()
	if err := e.findMembers(e.members[base:], t, object); err != nil {
		return dst, err
	}
	for i := range t.Fields {
		f, first, start := &t.Fields[i], e.Unmapped.Len(), len(dst)
		if value := e.members[base+i]; value != nil {
			dst, err = e.value(dst, f.Type, value, depth)
		} else if e.Loose { // most columns of a wide table
			dst = append(dst, NullBranch)
		} else {
			dst, err = e.missing(dst, f, depth)
		}
		if err != nil {
			return dst, InField(f.Name, err)
		}
		if e.Loose && dst[start] == NullBranch {
			dst = appendAbsent(dst[:start], f.Type)
		}
		e.Unmapped.InField(first, f.Name)
	}
	return dst, nil
}

// findMembers puts the JSON of each field of t into members.
func (e *Encoder) findMembers(members [][]byte, t *Type, object []byte) error {
	c, i := jsonscan.Open(object), -1
	for key := c.Next(); key != nil; key = c.Next() {
		name, err := unquote(key)
		if err != nil {
			return err
		}
		value, known := c.Next(), true
		if i++; i >= len(t.Fields) || t.Fields[i].Name != string(name) { // most are in order
			i, known = t.index[string(name)]
		}
		switch {
		case known && e.Loose:
			if err := e.placeLoosely(&members[i], t.Fields[i].Name, value); err != nil {
				return err
			}
		case known:
			members[i] = value
		case e.inDefault, (e.Loose || e.SkipNulls) && value[0] == 'n':
		case e.Refuse&UnknownMember != 0:
			return fmt.Errorf("%w %s", errNoField, Quote(name))
		default:
			if e.Unknown++; e.Keep&UnknownMember != 0 {
				e.keepUnknown(t, name, value)
			}
		}
	}
	return nil
}

func (e *Encoder) keepUnknown(record *Type, name, value []byte) {
	e.Unmapped.Add(value)
	e.Unmapped.InField(e.Unmapped.Len()-1, string(name))
	if e.OnUnknown != nil && !e.Loose {
		e.OnUnknown(record, name, value)
	}
}

var jsonNull = []byte("null")

// missing encodes the default of a field, or null.
func (e *Encoder) missing(dst []byte, f *Field, depth int) (_ []byte, err error) {
	outer := e.inDefault
	e.inDefault = true
	if f.Default != nil {
		dst, err = e.value(dst, f.Type, f.Default, depth)
	} else if dst, err = e.value(dst, f.Type, jsonNull, depth); err != nil && e.exceeded == nil {
		err = errors.New("it is missing, and has no default")
	}
	e.inDefault = outer
	return dst, err
}

// items encodes an array or map as one block.
func (e *Encoder) items(dst []byte, t *Type, container []byte, depth int) (_ []byte, err error) {
	start, count := len(dst), 0
	c := jsonscan.Open(container)
	for item := c.Next(); item != nil; item = c.Next() {
		var key []byte
		first := e.Unmapped.Len()
		if t.Kind == Array {
			if dst, err = e.value(dst, t.Items, item, depth); err != nil {
				return dst, InItem(count, err)
			}
		} else if key, err = unquote(item); err != nil {
			return dst, err
		} else if dst, err = e.value(AppendBytes(dst, key), t.Items, c.Next(), depth); err != nil {
			return dst, InEntry(key, err)
		}
		e.Unmapped.InItem(first, t, count, key)
		count++
	}
	return EndItems(dst, start, count), nil
}
