// Package brokerid lets a node have Kafka's broker id 0.
//
// Raft, the transport and the stored formats use node number 0 for "no node". So the broker with
// id 0 is node Zero in all of those, and every other broker's id is its node number. Numbers are
// translated where they leave the cluster: in Kafka's protocol, the admin API and messages.
//
// Whether a cluster shows 0 or Zero itself is stored with that broker's registration, and clients depend
// on it. What programs read therefore takes controller.Image.BrokerID, which knows the cluster; Of is for prose.
package brokerid

import (
	"reflect"
	"strconv"
)

// Zero is the node number of the broker whose id is 0.
const Zero int32 = 1_000_000

// FormerName is the default name of broker 0 in a cluster that shows Zero itself.
const FormerName = "n1000000"

// Node returns the node number of the broker with this id.
func Node(id int32) int32 {
	if id == 0 {
		return Zero
	}
	return id
}

// Of returns the id that node was configured with.
func Of[N int32 | uint64](node N) N {
	if node == N(Zero) {
		return 0
	}
	return node
}

// Text is Of in decimal.
func Text(node int32) string { return strconv.Itoa(int(Of(node))) }

// Name is the default name of node.
func Name(node int32) string { return "n" + Text(node) }

// Names reports whether text is node's id or its number.
func Names(text string, node int32) bool {
	return text == Text(node) || text == strconv.Itoa(int(node))
}

// Map returns a copy of list with translate applied to each element. It keeps nil apart from empty.
func Map[N int32 | uint64](list []N, translate func(N) N) []N {
	if list == nil {
		return nil
	}
	mapped := make([]N, len(list))
	for i, n := range list {
		mapped[i] = translate(n)
	}
	return mapped
}

// A field of the admin API that holds node numbers is tagged `broker:"id"`. It is an int32 or a
// slice of them.
const tagKey = "broker"

// InFields returns a copy of v in which translate has been applied to each tagged field, at any
// depth. v itself is unchanged, so it may be shared.
func InFields(v any, translate func(int32) int32) any {
	copied := reflect.ValueOf(&v).Elem()
	translateIn(copied, false, translate)
	return v
}

// translateIn changes v, and first replaces whatever v refers to with a copy.
func translateIn(v reflect.Value, tagged bool, translate func(int32) int32) {
	copyOf := func(original reflect.Value) reflect.Value {
		c := reflect.New(original.Type()).Elem()
		c.Set(original)
		translateIn(c, tagged, translate)
		return c
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct: // an embedded one cannot be set, but its fields can
		for i := range v.NumField() {
			_, isNode := v.Type().Field(i).Tag.Lookup(tagKey)
			translateIn(v.Field(i), isNode, translate)
		}
	case !v.CanSet():
	case kind == reflect.Int32 && tagged:
		v.SetInt(int64(translate(int32(v.Int()))))
	case v.IsZero():
	case kind == reflect.Interface:
		v.Set(copyOf(v.Elem()))
	case kind == reflect.Pointer:
		v.Set(copyOf(v.Elem()).Addr())
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(c, v)
		for i := range c.Len() {
			translateIn(c.Index(i), tagged, translate)
		}
		v.Set(c)
	case kind == reflect.Map:
		c := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			c.SetMapIndex(key, copyOf(value))
		}
		v.Set(c)
	}
}
