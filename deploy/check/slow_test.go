package main

import "testing"

func TestEachSlowTestHasAQuickerOneInCI(t *testing.T) {
	exists := map[string]bool{}
	err := walkSources("../..", "_test.go", func(_ string, text []byte) {
		for _, match := range testFunction.FindAllSubmatch(text, -1) {
			exists[string(match[1])] = true
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	tests := slowBrowserTests()
	for slow, quick := range tests {
		if !exists[slow] || !exists[quick] || tests[quick] != "" {
			t.Errorf("%s and %s must both exist, and only the first may be slow", slow, quick)
		}
	}
}
