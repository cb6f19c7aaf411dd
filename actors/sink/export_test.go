package sink

import "github.com/sluicehq/sluice/actors/sink/api"

// Replace lets tests be a sink of kind. It returns what undoes that.
func Replace(kind string, make api.Factory) (undo func()) {
	before := replaced[kind]
	replaced[kind] = plain(make)
	return func() { replaced[kind] = before }
}
