package parcel_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

func TestPortablePaths(t *testing.T) {
	cases := [][2]string{
		{"Screenshot at 9.41.07\u202fAM.png", "Screenshot at 9.41.07\u202fAM.png"},
		{"\u3000雨\u3000夜.png", "\u3000雨\u3000夜.png"},
		{"Regen\u00adbogen.png", "Regen\u00adbogen.png"},
		{"👩\u200d🎤.png", "👩\u200d🎤.png"},
		{"clip\u202e4pm.exe", "clip_4pm.exe"},
		{"👩\u200d🎤\U0001faea.png", "👩\u200d🎤\U0001faea.png"},
		{"line\u2028break.png", "line_break.png"},
		{"what?.png", "what_ (2).png"},
		{"what_.png", "what_.png"},
		{"Plate.png", "Plate.png"},
		{"plate.png", "plate (3).png"},
		{"plate (2).png", "plate (2).png"},
		{"caf\u00e9.png", "caf\u00e9.png"},
		{"cafe\u0301.png", "cafe\u0301 (2).png"},
		{"NUL .png", "_NUL .png"},
		{"com¹", "_com¹"},
		{"console.png", "console.png"},
		{"Refs/a.png", "Refs/a.png"},
		{"refs/A.png", "refs/A (2).png"},
		{"refs", "refs (2)"},
		{"v1.0?/a.png", "v1.0_/a.png"},
		{"v1.0:/a.png", "v1.0_ (2)/a.png"},
		{"../a.png", "_/a.png"},
	}
	var paths []string
	for _, c := range cases {
		paths = append(paths, c[0])
	}
	for i, got := range parcel.PortablePaths(paths) {
		if got != cases[i][1] {
			t.Errorf("%q became %q, want %q", cases[i][0], got, cases[i][1])
		}
	}
}

func TestPortablePathsNeverCollide(t *testing.T) {
	pieces := []string{"a", "A", "\u00e9", "e\u0301", "ß", "SS", "?", "_", ".", " ", "/", "con", " (2)", ".png", "\x00", "\xff"}
	random := rand.New(rand.NewPCG(25, 6))
	for range 300 {
		paths := make([]string, 40)
		for i := range paths {
			for range 1 + random.IntN(4) {
				paths[i] += pieces[random.IntN(len(pieces))]
			}
		}
		isFolder := map[string]bool{}
		for i, got := range parcel.PortablePaths(paths) {
			if parcel.Path(got) != got {
				t.Fatalf("%q became %q, which is not valid", paths[i], got)
			}
			parts := strings.Split(parcel.Fold(got), "/")
			for depth := range parts {
				name, folder := strings.Join(parts[:depth+1], "/"), depth < len(parts)-1
				if was, exists := isFolder[name]; exists && !(was && folder) {
					t.Fatalf("%q became %q, which collides in %q", paths[i], got, paths)
				}
				isFolder[name] = folder
			}
		}
	}
}

func TestMarkChangesWithTheTimeZone(t *testing.T) {
	mark := func(zone *time.Location) string {
		p, err := parcel.New([]parcel.File{{Name: "a.json", Modified: time.Unix(1_800_000_000, 0).In(zone)}}, &parcel.Sums{})
		if err != nil {
			t.Fatal(err)
		}
		return p.Mark()
	}
	if mark(time.UTC) == mark(time.FixedZone("AEDT", 11*3600)) {
		t.Error("a download would resume although its headers have other times")
	}
}
