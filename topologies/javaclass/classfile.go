package javaclass

import (
	"encoding/binary"
	"errors"
	"strings"
)

// classFile is what the head of a class file says (JVM specification, chapter 4).
type classFile struct {
	name     string
	parents  []string // the superclass and the interfaces
	nested   []string // the classes declared in it
	abstract bool     // also true of an interface
}

var errClassFile = errors.New("not a valid class file")

// constantSizes are the sizes of the constant pool's entries after their tag. For a
// string, that is the size of its length.
var constantSizes = map[byte]int{1: 2, 3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4, 19: 2, 20: 2}

const (
	tagString, tagLong, tagDouble, tagClass = 1, 5, 6, 7

	flagAbstract = 0x0400
)

func parseClass(data []byte) (classFile, error) {
	short := false
	take := func(n int) []byte {
		if short = short || n > len(data); short {
			return make([]byte, n)
		}
		head := data[:n]
		data = data[n:]
		return head
	}
	u16 := func() int { return int(binary.BigEndian.Uint16(take(2))) }
	if string(take(8)[:4]) != "\xca\xfe\xba\xbe" {
		return classFile{}, errClassFile
	}
	texts, classes := map[int]string{}, map[int]int{}
	var order []int
	for i, count := 1, u16(); i < count; i++ {
		switch tag := take(1)[0]; {
		case short || constantSizes[tag] == 0:
			return classFile{}, errClassFile
		case tag == tagString:
			texts[i] = string(take(u16()))
		case tag == tagClass:
			classes[i], order = u16(), append(order, i)
		default:
			take(constantSizes[tag])
			if tag == tagLong || tag == tagDouble {
				i++ // they take two entries
			}
		}
	}
	nameOf := func(i int) string { return strings.ReplaceAll(texts[classes[i]], "/", ".") }
	c := classFile{abstract: u16()&flagAbstract != 0, name: nameOf(u16()), parents: []string{nameOf(u16())}}
	for range u16() {
		c.parents = append(c.parents, nameOf(u16()))
	}
	for _, i := range order {
		if strings.HasPrefix(nameOf(i), c.name+"$") {
			c.nested = append(c.nested, nameOf(i))
		}
	}
	if short || c.name == "" {
		return classFile{}, errClassFile
	}
	return c, nil
}
