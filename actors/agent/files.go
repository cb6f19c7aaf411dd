package agent

import "github.com/sluicehq/sluice/actors/source/api"

// Files lists at most limit files of the source of that name. The list is nil if the source
// reads no files or does not run; the error is ErrNoComponent if there is no such source.
func (g *Agent) Files(source string, limit int) (*api.FileList, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, ok := g.sources[source]
	if !ok {
		return nil, ErrNoComponent
	}
	return p.files(limit), nil
}

func (p sourcePart) files(limit int) *api.FileList {
	if list, ok := p.ref.Files(limit); ok {
		return &list
	}
	return nil
}
