package kafka

import (
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
)

// appendArray appends the number of elements of an array that is not null.
func appendArray(b []byte, n int, flexible bool) []byte {
	if flexible {
		return binary.AppendUvarint(b, uint64(n)+1)
	}
	return binary.BigEndian.AppendUint32(b, uint32(n))
}

// appendNull appends an array that is null.
func appendNull(b []byte, flexible bool) []byte {
	if flexible {
		return append(b, 0)
	}
	return binary.BigEndian.AppendUint32(b, 0xffffffff)
}

func appendText(b []byte, s string, flexible bool) []byte {
	if flexible {
		b = binary.AppendUvarint(b, uint64(len(s))+1)
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	}
	return append(b, s...)
}

const reasonMax = 1 << 10 // bytes of an error's text

// appendReason appends what err says as a nullable string.
func appendReason(b []byte, err error, flexible bool) []byte {
	switch {
	case err != nil:
		text := err.Error()
		return appendText(b, text[:min(len(text), reasonMax)], flexible)
	case flexible:
		return append(b, 0)
	}
	return binary.BigEndian.AppendUint16(b, 0xffff)
}

func appendNoTags(b []byte, flexible bool) []byte {
	if flexible {
		return append(b, 0)
	}
	return b
}

// appendEndpoints appends the tagged fields of an answer: how the nodes that it
// names as leaders are reached, if it names any.
func (v *clusterView) appendEndpoints(b []byte, nodes []int32) []byte {
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	var list []controller.Broker
	image := v.image()
	for _, n := range nodes {
		if at, ok := image.Broker(n); ok && at.Host != "" {
			list = append(list, at)
		}
	}
	if len(list) == 0 {
		return append(b, 0)
	}
	field := appendArray(nil, len(list), true)
	for _, at := range list {
		field = binary.BigEndian.AppendUint32(field, uint32(v.brokerID(at.Node)))
		field = appendText(field, at.Host, true)
		field = binary.BigEndian.AppendUint32(field, uint32(at.Port))
		if at.Rack == "" {
			field = append(field, 0)
		} else {
			field = appendText(field, at.Rack, true)
		}
		field = append(field, 0)
	}
	b = append(b, 1, 0)
	b = binary.AppendUvarint(b, uint64(len(field)))
	return append(b, field...)
}

// appendLeaderTag appends a tagged field with the leader of a partition.
func appendLeaderTag(b []byte, tag byte, leader, epoch int32) []byte {
	b = append(b, tag, 9)
	b = binary.BigEndian.AppendUint32(b, uint32(leader))
	b = binary.BigEndian.AppendUint32(b, uint32(epoch))
	return append(b, 0)
}
