package part

import (
	"fmt"
	"testing"
	"time"
)

func TestHabit(t *testing.T) {
	var h habit
	now := time.Unix(0, 0)
	for i, file := range []struct {
		pause   time.Duration
		columns []int
		want    string
	}{
		{0, []int{3, 1, 5}, "[]"},
		{0, []int{3, 1, 5}, "[1 5]"},
		{0, []int{3}, "[1 5]"},
		{0, []int{3}, "[1 5]"},
		{0, []int{3, 4}, "[]"}, // 1 and 5 were made in vain twice
		{0, []int{7, 8}, "[]"},
		{time.Minute, []int{7, 8}, "[]"},
		{0, []int{7}, "[8]"},
	} {
		now = now.Add(file.pause)
		var likely []int
		for j, column := range file.columns {
			likely = append(likely, h.note(column, j == 0, now)...)
		}
		if got := fmt.Sprint(likely); got != file.want {
			t.Errorf("file %d: %s; want %s", i, got, file.want)
		}
	}
}
