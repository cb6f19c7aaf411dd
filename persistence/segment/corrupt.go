package segment

// Corrupt flips one bit of the payload at p in its file, for fault injection.
func (l *Log) Corrupt(p Place) error {
	f, err := l.files.acquire(l, p.Segment)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	b, at := make([]byte, 1), p.end()-1 // of a sealed payload too
	if _, err := f.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b, at); err != nil {
		return err
	}
	f.view.forget() // within one clock tick the file's times would not show the change
	return Fdatasync(f.File)
}
