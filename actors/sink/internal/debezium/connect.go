package debezium

import (
	"errors"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// Connect reads what Kafka Connect's JsonConverter writes: {"schema": …, "payload": …}.
// The zero value is ready. It is not safe for concurrent use.
type Connect struct{ types formats.ConnectTypes }

// ErrNotConnect is the error for JSON without that wrapper.
var ErrNotConnect = errors.New(`it is not {"schema": …, "payload": …}: set schemas.enable=true for Connect's JsonConverter`)

// Read returns the payload of a body that must have the wrapper.
func (c *Connect) Read(body []byte) (datum.Value, error) {
	switch {
	case len(body) > datum.MaxBytes:
		return datum.Value{}, datum.ErrTooLarge
	case !utf8.Valid(body):
		return datum.Value{}, datum.ErrNotUTF8
	}
	v, err := datum.FromJSON(datum.Any, body)
	if err != nil {
		return v, err
	}
	schema, payload := split(v.Data, false)
	if schema == nil || payload == nil {
		return v, ErrNotConnect
	}
	return c.typed(schema, payload)
}

// Payload returns the payload of v, which is any JSON, if Connect has written that with a schema
// or with null. Otherwise it returns v.
func (c *Connect) Payload(v datum.Value) (_ datum.Value, isConnect bool, err error) {
	schema, text := split(v.Data, true)
	if schema == nil || text == nil || schema[0] != '{' && schema[0] != 'n' {
		return v, false, nil
	}
	payload, err := c.typed(schema, text)
	if payload.Type == datum.Any && schema[0] == '{' {
		if _, hasType := (datum.Value{Type: datum.Any, Data: schema, IsJSON: true}).Member("type"); !hasType {
			return v, false, nil
		}
	}
	return payload, true, err
}

func (c *Connect) typed(schema, payload []byte) (datum.Value, error) {
	t, err := c.types.Of(schema)
	return datum.Value{Type: t, Data: payload, IsJSON: true}, err
}

// split returns those of the two members that a JSON value has. With exact, it returns neither if there is another.
func split(value []byte, exact bool) (schema, payload []byte) {
	if value[0] != '{' {
		return nil, nil
	}
	members := jsonscan.Open(value)
	for name := members.Next(); name != nil; name = members.Next() {
		switch {
		case string(name) == `"schema"`:
			schema = members.Next()
		case string(name) == `"payload"`:
			payload = members.Next()
		case exact:
			return nil, nil
		default:
			members.Next()
		}
	}
	return schema, payload
}
