package site

import (
	"encoding/binary"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/e2e/internal/icebergtest"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// tableColumns has the type and the field id of each column in the files of a lake so far.
type tableColumns map[string][2]int

// add fails unless the columns of one more file agree with those of the others, as Spark needs.
func (t tableColumns) add(columns map[string]*parquettest.Column) error {
	for name, column := range columns {
		is := [2]int{column.Type, column.FieldID}
		if was, known := t[name]; known && was != is {
			return fmt.Errorf("column %s has the type and field id %v, and %v in another file", name, is, was)
		}
		t[name] = is
	}
	return nil
}

// read adds a file of the typed lake, and returns its numbers. versions are those of the records, by number.
func (t tableColumns) read(columns map[string]*parquettest.Column, versions []int) (numbers []int64, _ error) {
	if err := t.add(columns); err != nil {
		return nil, err
	}
	for row, value := range columns["number"].Strings() {
		number, got := int64(binary.LittleEndian.Uint64([]byte(value))), valuesOf(columns, row)
		if want := typedRow(number, versions[number]); !maps.Equal(got, want) {
			return nil, fmt.Errorf("row %d is %q, want %q", number, got, want)
		}
		numbers = append(numbers, number)
	}
	return numbers, nil
}

// valuesOf returns those of a row that are not null, as text.
func valuesOf(columns map[string]*parquettest.Column, row int) map[string]string {
	values := map[string]string{}
	for name, column := range columns {
		if column.Entries[row].Value != "" {
			values[name] = icebergtest.Text(column, row)
		}
	}
	return values
}

// typedRow has the values of a record that are not null.
func typedRow(number int64, version int) map[string]string {
	value := fmt.Sprint(number)
	row := map[string]string{"number": value, "name0": value, "choice": value}
	for i := range version {
		row[fmt.Sprint("added", i)] = value
	}
	if version > 0 && number%2 == 1 {
		row["choice"] = "n" + value
	}
	return row
}
