package linkmem

// ReserveShare holds a buffer's share, up to wanted bytes, for work that sizes its own reads or writes.
func (b *Budget) ReserveShare(wanted int) (bytes int, release func()) {
	buffer := b.Open()
	bytes = int(min(int64(wanted), b.share()))
	buffer.Hold(bytes, bytes)
	return bytes, buffer.Close
}

// ReserveKeys holds as much as a Keys could grow to now, for a table of another form.
func (b *Budget) ReserveKeys() (bytes int, release func()) {
	keys := b.OpenKeys()
	for keys.grow() {
		bytes = keys.capacity * keyBytes
	}
	return bytes, keys.Close
}
