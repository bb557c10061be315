package consensus

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestDamagedSnapshotFileNeverYieldsOtherData(t *testing.T) {
	state := bytes.Repeat([]byte("workshop data "), 20)
	var file bytes.Buffer
	if err := WriteImage(&file, Image{Index: 7, Size: int64(len(state))}, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	read := func(content []byte) ([]byte, error) {
		r := bytes.NewReader(content)
		im, err := ReadImage(r)
		if err != nil {
			return nil, err
		}
		return ReadImageBody(r, im)
	}
	if got, err := read(file.Bytes()); err != nil || !bytes.Equal(got, state) {
		t.Fatalf("the intact file reads as %q, %v", got, err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for at := range file.Len() {
		if _, err := read(file.Bytes()[:at]); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("cut off at byte %d: %v", at, err)
		}
		damaged := bytes.Clone(file.Bytes())
		damaged[at] ^= byte(1 + random.IntN(255))
		if got, err := read(damaged); err == nil && !bytes.Equal(got, state) {
			t.Errorf("a change to byte %d was not noticed", at)
		}
	}
}

func TestSnapshotWithoutAChecksumIsRead(t *testing.T) {
	if got, err := ReadImageBody(bytes.NewReader([]byte("data")), Image{Size: 4}); err != nil || string(got) != "data" {
		t.Errorf("got %q, %v", got, err)
	}
}
