package source

import "github.com/sluicehq/sluice/actors/source/api"

type fileLister = api.FileLister

// watchFiles has Files ask src until the returned function is called.
func (s *Spec) watchFiles(src api.Source) (end func()) {
	if lister, ok := src.(fileLister); ok {
		s.lister.Store(&lister)
	}
	return func() { s.lister.Store(nil) }
}

// Files lists at most limit of the source's files. It is false for a source that does not run,
// and for a kind that reads no files.
func (r Ref) Files(limit int) (api.FileList, bool) {
	lister := r.spec.lister.Load()
	if lister == nil {
		return api.FileList{}, false
	}
	return (*lister).Files(min(limit, api.MaxFiles)), true
}
