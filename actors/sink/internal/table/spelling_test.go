package table

import "testing"

func TestTwoNumbersOfAUnionNeverShareATag(t *testing.T) {
	s := newSink(t, Options{})
	for _, step := range []struct{ union, value, want string }{
		{`["int","double"]`, `{"int":1}`, `{'int':1}`},
		{`["long","double"]`, `{"long":2}`, `{'int':2}`},
		{`["float","long","double"]`, `{"float":1.5}`, `{'float':1.5}`},
		{`["float","long","double"]`, `{"long":3}`, `{'int':3}`},
		{`["long","int","double"]`, `{"long":4}`, `{'long':4}`},
		{`["long","int","double"]`, `{"int":5}`, `{'int':5}`},
	} {
		s.mustLand(Record{Value: valueOf(t, avroV(step.union), `{"v":`+step.value+`}`)}, `{"v":"`+step.want+`"}`)
	}
}
