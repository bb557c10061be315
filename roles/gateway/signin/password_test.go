package signin_test

import (
	"encoding/base64"
	"log/slog"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func TestVerifyEachForm(t *testing.T) {
	for what, hash := range map[string]string{
		"bcrypt of php":   "$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC", // of "myPassword"
		"apr1":            "$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/",                        // of "myPassword"
		"sha, as nginx's": "{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=",                            // of "myPassword"
	} {
		if !signin.Verify(hash, "myPassword") || signin.Verify(hash, "mypassword") || signin.Verify(hash, "") {
			t.Errorf("%s is not checked", what)
		}
	}
	for _, hash := range []string{"", "myPassword", "$2a$", "$apr1$", "{SHA}", "$1$abc$def"} {
		if signin.Verify(hash, "myPassword") || signin.Verify(hash, "") || signin.Verify(hash, hash) {
			t.Errorf("%q opens the door", hash)
		}
	}
}

func TestLongPasswordIsNotCutToOneThatFits(t *testing.T) {
	h, err := bcrypt.GenerateFromPassword([]byte(strings.Repeat("x", 72)), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	if !signin.Verify(string(h), strings.Repeat("x", 72)) || signin.Verify(string(h), strings.Repeat("x", 73)) {
		t.Error("bytes after the 72nd are not looked at")
	}
}

func TestHtpasswdLinesThatCannotBeUsed(t *testing.T) {
	for _, line := range []string{"ann", "ann:", ":{SHA}BpfvR7/9NNEBKWvcCGJN7nPd0EI=", "../ann:{SHA}BpfvR7/9NNEBKWvcCGJN7nPd0EI=", "ann:secret", "ann:$2", "ann:$2y$10$short", "ann:$apr1$x", "ann:{SHA}not base64!"} {
		got, err := signin.ReadHtpasswd(strings.NewReader("# first line\n" + line + "\n"))
		if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), "line 2") || got != nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, %v", line, got, err)
		}
	}
	got, err := signin.ReadHtpasswd(strings.NewReader("ann:$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/\r\nbob:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE="))
	if err != nil || len(got) != 2 || got[0].Name != "ann" || got[1].Name != "bob" || !signin.Verify(got[0].Hash, "myPassword") {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := signin.ReadHtpasswd(strings.NewReader(strings.Repeat("# a comment\n", 100_000) + "ann:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=\n")); err == nil {
		t.Error("a file over the limit is read in part, and nobody is told")
	}
}

// TestHtpasswdOfOtherPrograms: lines as Apache's htpasswd, nginx's guide and openssl make them
// let their people in, in a file that Notepad saved; a name or a line that cannot be used says
// what to do.
func TestHtpasswdOfOtherPrograms(t *testing.T) {
	lines := []string{
		"a:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC", // of "myPassword", as all
		"b:$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/",
		"c:$1$GZ3r96Oe$hEO7ySzcmOHCucSegyMvu/:with a comment",
		"d:$5$87aXdbHO2NiQwkaT$LdGvqbh6kZ33J2WyRbDj1UVcf6EzK3/Mlv6phAylgs1",
		"e:$6$sQrUazVHn3nni.DL$XBkx8/Py1TduqFIgYT1JIK7u6u2v8PGLcF4WRgW.mGBxcTHlRETVidvm61mCifI.L3d6ewtm6sUp8av8IUg1a.",
		"f:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=",
		"g:{SSHA}kL3+/tIbZ86DOhMac+F4u8lG275zYWx0",
		"h:$5$rounds=6000$saltstring$N2xm1IE595HxrN9quCPiwW1zqMJRlcFR42G8k6lXK06",
	}
	rows, err := signin.ReadHtpasswd(strings.NewReader("\ufeff" + strings.Join(lines, "\r\n")))
	if err != nil || len(rows) != len(lines) {
		t.Fatalf("%d rows of %d, %v", len(rows), len(lines), err)
	}
	for _, r := range rows {
		if !signin.Verify(r.Hash, "myPassword") || signin.Verify(r.Hash, "another") {
			t.Errorf("%s cannot sign in with %s", r.Name, r.Hash)
		}
	}
	for line, want := range map[string]string{
		"ann:rqXexS6ZhobKA":                        "htpasswd -B", // htpasswd -d
		"ann:myPassword":                           "htpasswd -B", // htpasswd -p
		"Zoë:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=":    "letters",
		"zo\xeb:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=": "unaccented letters",
	} {
		if _, err := signin.ReadHtpasswd(strings.NewReader(line)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestGeneratedPasswordsFitAURLAndACard(t *testing.T) {
	seen := map[string]bool{}
	for range 1000 {
		pw := signin.GeneratePassword()
		if len(pw) != 24 || strings.Trim(pw, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") != "" || seen[pw] {
			t.Fatalf("generated %q", pw)
		}
		seen[pw] = true
	}
}

func TestWhatPeopleThinkOfCanBeGuessed(t *testing.T) {
	random := 0
	for range 1000 {
		if signin.Unguessable(signin.GeneratePassword()) {
			random++
		}
	}
	if random < 950 {
		t.Errorf("%d of 1000 generated passwords are random", random)
	}
	for _, thought := range []string{
		"", "secret", "teach-pw", "correct horse battery staple", "ComfyUI-Workshop-2026-Berlin", "aaaaaaaaaaaaaaaaaaaaaaaa", "aB1aB1aB1aB1aB1aB1aB1aB1",
		"Passw0rd!Passw0rd!Passw0rd!", "11111111111111111111111111", "MyVeryLongAndSecretPassphrase1!", "Tr0ub4dor&3", "2026-12-17 Filmschule München",
	} {
		if signin.Unguessable(thought) {
			t.Errorf("%q is taken for random", thought)
		}
	}
}

func FuzzReadHtpasswd(f *testing.F) {
	f.Add("ann:{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE=\n# x\n\nbob:$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/\n")
	f.Add("a:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC")
	f.Fuzz(func(t *testing.T, text string) {
		rows, err := signin.ReadHtpasswd(strings.NewReader(text))
		if err != nil && rows != nil {
			t.Error("rows beside an error")
		}
		for _, r := range rows {
			if !r.Name.Valid() || r.Hash == "" {
				t.Errorf("row %+v", r)
			}
		}
	})
}

func FuzzBasic(f *testing.F) {
	s, err := signin.New(signin.Config{
		Person: func(cluster.User) (people.Person, bool) { return people.Person{}, false },
		Logger: slog.New(slog.DiscardHandler), Verify: func(string, string) bool { return true },
	})
	if err != nil {
		f.Fatal(err)
	}
	for _, h := range []string{"", "Basic", "Basic ", "basic " + base64.StdEncoding.EncodeToString([]byte("a:b:c")), "Basic Og==", "Bearer x"} {
		f.Add(h)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if id, err := s.Basic(t.Context(), header, "here"); err == nil || id.User != "" {
			t.Errorf("nobody signed in as %+v", id)
		}
	})
}

func TestHtpasswdInAnyEncodingAndLineEnding(t *testing.T) {
	const hash = "{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE="
	for _, enc := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, charmap.Windows1252,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM), unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			for _, last := range []string{"", end, " " + end + end} {
				raw, err := enc.NewEncoder().String("ann:" + hash + end + "# Zoë's class" + end + "bob:" + hash + last)
				if err != nil {
					t.Fatal(err)
				}
				got, err := signin.ReadHtpasswd(strings.NewReader(raw))
				if err != nil || len(got) != 2 || got[0].Name != "ann" || got[1].Name != "bob" || got[0].Hash != hash || got[1].Hash != hash {
					t.Errorf("%q: %+v, %v", raw, got, err)
				}
			}
		}
	}
}
