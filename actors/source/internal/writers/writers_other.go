//go:build !linux

package writers

// Watch knows nothing where there is no inotify.
type Watch struct{}

func NewWatch(func(string) bool) *Watch { return &Watch{} }

func (*Watch) Add(string)      {}
func (*Watch) Of(string) State { return Unknown }
func (*Watch) Close()          {}
