package schema

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// The headers that carry an id in the place of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// ID names a schema by its number or, if that is 0, by its GUID.
type ID struct {
	Number int
	GUID   [16]byte
}

func (id ID) String() string {
	if g := id.GUID; id.Number == 0 {
		return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
	}
	return strconv.Itoa(id.Number)
}

// AppendID appends the prefix of a record.
func AppendID(dst []byte, number int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(number))
}

// Split returns the id and payload of a key or value. header is its KeyHeader or ValueHeader, or nil.
func Split(data, header []byte) (id ID, payload []byte, ok bool) {
	var indexes []byte
	if len(header) > len(id.GUID) && header[0] == 1 {
		id.GUID, indexes = [16]byte(header[1:]), header[1+len(id.GUID):]
	} else if id, indexes, ok = splitNumber(header); !ok {
		return splitNumber(data)
	}
	if len(indexes) > 0 {
		data = append(indexes[:len(indexes):len(indexes)], data...)
	}
	return id, data, true
}

func splitNumber(data []byte) (ID, []byte, bool) {
	if len(data) < 5 || data[0] != 0 {
		return ID{}, nil, false
	}
	number := int(int32(binary.BigEndian.Uint32(data[1:])))
	return ID{Number: number}, data[5:], number > 0
}
