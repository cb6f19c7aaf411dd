package persistence

// FlushPolicy is the policy of logs that name none.
func (s *Store) FlushPolicy() Policy { return s.opt.Flush }
