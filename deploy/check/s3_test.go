package main

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestS3TestsAreFoundThroughHelpers(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"roles/a/helper_test.go": `package a; func start() { s3test.Start(t) }; func (w world) open() { start() }`,
		"roles/a/a_test.go":      `package a; func TestDirect() { s3test.Start(t) }; func TestIndirect() { w.open() }; func TestPlain() { other.Start(t) }`,
		"roles/b/b_test.go":      `package b; func TestText() { start("s3test.Start(t)") }`,
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := findS3Tests(root)
	if want := map[string][]string{module + "roles/a": {"TestDirect", "TestIndirect"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
