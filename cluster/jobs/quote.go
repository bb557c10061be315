package jobs

import "strings"

// Unquote returns what a GPU-only machine reported, if r as a whole quotes one, and otherwise r. The result is
// untrusted: use it to classify the reason, and show it only with its speaker.
func (r Reason) Unquote() Reason {
	rest, quoted := strings.CutPrefix(string(r), string(Because(WhySays))+":")
	if !quoted {
		return r
	}
	_, said, _ := strings.Cut(rest, ":")
	return Reason(unescape.Replace(said))
}

// WithSpeaker returns r with speaker in place of the name of every machine that it quotes.
func (r Reason) WithSpeaker(speaker string) Reason {
	rest, ours := strings.CutPrefix(string(r), "=")
	parts := strings.Split(rest, ":")
	code := Code(parts[0])
	if _, known := sentences[code]; !ours || !known {
		return r
	}
	if code == WhySays {
		return Because(code, speaker, r.Unquote())
	}
	var named []any
	for _, part := range parts[1:] {
		named = append(named, Reason(unescape.Replace(part)).WithSpeaker(speaker))
	}
	return Because(code, named...)
}
