// Package fifo is a list that grows at its end and is used up from its beginning.
package fifo

// List is such a list. The zero value is empty. What Drop costs does not depend on how
// much is left: that is moved only when as much has gone.
type List[T any] struct {
	all  []T
	gone int // so many of all have been dropped
}

// Len is how many there are.
func (l *List[T]) Len() int { return len(l.all) - l.gone }

// Items are all there are, the oldest first, until the next change of the list.
func (l *List[T]) Items() []T { return l.all[l.gone:] }

// Add puts x behind the others.
func (l *List[T]) Add(x T) { l.all = append(l.all, x) }

// Drop forgets the oldest n.
func (l *List[T]) Drop(n int) {
	clear(l.all[l.gone : l.gone+n])
	l.gone += n
	if l.gone >= l.Len() {
		left := copy(l.all, l.Items())
		clear(l.all[left:])
		l.all, l.gone = l.all[:left], 0
	}
}

// Cut forgets all but the oldest n.
func (l *List[T]) Cut(n int) {
	clear(l.all[l.gone+n:])
	l.all = l.all[:l.gone+n]
}
