package classlist

import "testing"

func TestLeadingNumberIsDroppedOnlyIfItIsNumbering(t *testing.T) {
	for _, c := range []struct {
		text, want string
		notes      int
	}{
		{"1 Ida Berg\n2 Bo Li\n3 Cy Wu", "Ida Berg|Bo Li|Cy Wu", 0},
		{"04 Ida Berg\n17 Bo Li\nCy Wu", "Ida Berg|Bo Li|Cy Wu", 1},
		{"09 Ida Berg\n10 Bo Li\n11 Cy Wu", "Ida Berg|Bo Li|Cy Wu", 0},
		{"24 Frames\n3 Rivers Films", "Frames|Rivers Films", 1},
		{"1.1 Ida Berg\n#7 Bo Li\n9 - Cy Wu", "Ida Berg|Bo Li|Cy Wu", 0},
		{"1 ida@example.org\n2 bo@example.org", "ida|bo", 0},
		{"1. Ida Berg\n2 Bo Li\n3. Cy Wu", "Ida Berg|Bo Li|Cy Wu", 1},
		{"3 Rivers Films", "3 Rivers Films", 1},
		{"Ida Berg\n24 Frames", "Ida Berg|24 Frames", 1},
		{"• 24 Frames\n• Ida Berg", "24 Frames|Ida Berg", 1},
		{"Name,Email\n24 Frames,f@example.org\nIda Berg,i@example.org", "24 Frames|Ida Berg", 1},
		{"24 Frames <f@example.org>, Ida Berg <i@example.org>", "24 Frames|Ida Berg", 1},
		{"1. 24 Frames\n2. Ida Berg", "24 Frames|Ida Berg", 0},
		{"1 24 Frames\n2 Ida Berg\n3 Bo Li", "24 Frames|Ida Berg|Bo Li", 0},
	} {
		if l := read(t, c.text); names(l) != c.want || len(l.Notes) != c.notes {
			t.Errorf("%q gives %s with notes %q, want %s with %d", c.text, names(l), l.Notes, c.want, c.notes)
		}
	}
}

func TestSingleNameKeepsItsNumber(t *testing.T) {
	for line, want := range map[string]string{"24 Frames": "24 Frames", "1 Take Films": "1 Take Films", "2. Ida Berg": "Ida Berg", "": ""} {
		if got := CleanSingle(line); got != want {
			t.Errorf("CleanSingle(%q) = %q, want %q", line, got, want)
		}
	}
}
