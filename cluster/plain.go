package cluster

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Plain returns untrusted text as one line of at most n bytes, without the characters that
// Visible removes.
func Plain(s string, n int) string {
	s = strings.Join(strings.Fields(Visible(Clip(s, 4*n))), " ")
	if len(s) <= n {
		return s
	}
	return Shorten(s, max(0, n-len("…"))) + "…"
}

// CheckLength refuses typed text of more than n bytes, which would otherwise be cut short. A page's field
// limits characters instead, so it lets through longer text in most scripts. noun names the text.
func CheckLength(noun, text string, n int) error {
	excess := utf8.RuneCountInString(text[len(Clip(text, n)):])
	if excess == 0 {
		return nil
	}
	unit := "characters"
	if excess == 1 {
		unit = "character"
	}
	return Errorf(Invalid, "This %s is too long. Shorten it by %d %s.", noun, excess, unit)
}

const (
	nonJoiner      = '\u200c'
	joiner         = '\u200d'
	vowelSeparator = '\u180e'     // Mongolian
	blackFlag      = '\U0001f3f4' // followed by tags, it is the flag of a region such as Wales
	maxJoiners     = 2            // in a row
	maxFlagTags    = 7
)

// Visible removes whatever could control a terminal, reverse the direction of writing or hide
// text. It keeps line breaks, and the invisible characters that spelling and emoji depend on:
// joiners, variation selectors and the tags of flags. Other white space becomes a space.
func Visible(s string) string {
	base, invisible := ' ', 0 // the last visible character, and how many were kept after it
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n', unicode.IsPrint(r), IsEmoji(r):
		case unicode.IsSpace(r):
			r = ' '
		case isJoiner(r) && !unicode.IsSpace(base) && invisible < maxJoiners, isTag(r) && base == blackFlag && invisible < maxFlagTags:
			invisible++
			return r
		default:
			return -1
		}
		base, invisible = r, 0
		return r
	}, strings.ToValidUTF8(s, ""))
}

// IsEmoji reports whether r is in the blocks reserved for emoji. Phones have new emoji years
// before Go's Unicode tables do.
func IsEmoji(r rune) bool { return r >= 0x1f000 && r <= 0x1faff }

// IsDirectionOverride reports whether r reorders the text after it, which can disguise a name
// or a file extension.
func IsDirectionOverride(r rune) bool {
	return r >= '\u202a' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// Shorten returns at most n bytes of s. Unlike Clip, it does not separate a letter from its
// accents or split an emoji, unless the first one alone is longer than n.
func Shorten(s string, n int) string {
	clipped := Clip(s, n)
	end := len(clipped)
	for end > 0 && end < len(s) && continues(s[:end], s[end:]) {
		_, size := utf8.DecodeLastRuneInString(s[:end])
		end -= size
	}
	if end == 0 {
		return clipped
	}
	return s[:end]
}

// continues reports whether the first rune of after belongs to the last character of before.
func continues(before, after string) bool {
	last, _ := utf8.DecodeLastRuneInString(before)
	next, _ := utf8.DecodeRuneInString(after)
	if isRegional(next) { // a country's flag is a pair of these
		run := before[len(strings.TrimRightFunc(before, isRegional)):]
		return utf8.RuneCountInString(run)%2 == 1
	}
	skinTone := next >= 0x1f3fb && next <= 0x1f3ff
	return last == joiner || isJoiner(next) || isTag(next) || skinTone || unicode.IsMark(next)
}

func isJoiner(r rune) bool   { return r == joiner || r == nonJoiner || r == vowelSeparator }
func isTag(r rune) bool      { return r >= 0xe0020 && r <= 0xe007f }
func isRegional(r rune) bool { return r >= 0x1f1e6 && r <= 0x1f1ff }
