package brokerid

import "reflect"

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
