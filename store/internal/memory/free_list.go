package memory

// ListsFree reports whether list has each free one of n places exactly once, and nothing else.
func ListsFree(list []uint32, n int, free func(i int) bool) bool {
	seen := make([]bool, n)
	for _, i := range list {
		if int(i) >= n || seen[i] || !free(int(i)) {
			return false
		}
		seen[i] = true
	}
	for i := range n {
		if free(i) && !seen[i] {
			return false
		}
	}
	return true
}
