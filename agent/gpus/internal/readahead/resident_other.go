//go:build !linux

package readahead

func (modelFile) resident(_, _ int64) bool { return false }
