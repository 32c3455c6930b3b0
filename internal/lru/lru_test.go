package lru

import "testing"

func TestEviction(t *testing.T) {
	c := New[rune, int](30)
	expect := func(want string) {
		t.Helper()
		got := ""
		for _, key := range "abcde" {
			if _, found := c.Get(key); found {
				got += string(key)
			}
		}
		if got != want {
			t.Fatalf("the cache has the keys %q; want %q", got, want)
		}
	}

	for _, key := range "abbbc" {
		c.Put(key, 0, 10)
	}
	expect("abc")
	c.Get('a')
	c.Put('d', 0, 10)
	expect("acd")
	c.Remove('c')
	c.Put('e', 0, 10)
	expect("ade")
	c.Put('b', 0, 100)
	expect("b")
	c.Clear()
	expect("")
	c.Put('a', 1, 15)
	c.Put('b', 2, 15)
	if value, _ := c.Get('a'); value != 1 {
		t.Errorf("got %d; want 1", value)
	}
}
