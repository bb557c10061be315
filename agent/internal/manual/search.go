package manual

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"
)

const (
	maxResults    = 10
	maxQuestion   = 200 // bytes
	excerptLength = 220 // bytes
)

// stopWords say nothing about a question's subject.
const stopWords = `a about an and any are at be but by can could d did do does for from get go had has have how i if in into is it its
	ll m make me my need of on or our s say should so t than that the their them then there they this to up ve want was we what when which
	why will with would you your`

// synonyms has one group on each line: everyday words, then the manual's words for the same thing.
const synonyms = `student filmmaker attendee people everyone: participant
	teacher tutor: instructor
	ta helper colleague: assistant
	website: site server
	test try practice rehearse: rehearse rehearsal
	cap maximum: limit budget
	denied: gated
	blurry quality resolution: draft full
	undo undelete accident: restore
	login log logon password account: sign card
	forgot forgotten lose: lost
	died dead: down lost
	commercially license copyright: commercial licence
	video clip movie picture photo: take film image
	render generation: job
	stop abort kill: cancel
	remove erase wipe: delete
	sound song voice soundtrack: audio music
	pay price money spend expensive bill charge: cost budget bill
	slow turn stuck: wait queue
	broken crash wrong error: fail error
	message tell: announce announcement
	show send give: share hand
	custom plugin extension: pack
	everything: all
	where locate: find
	private privacy: see
	over finish: end
	space: disk storage
	vertical portrait square widescreen aspect tiktok instagram: shape format
	available unavailable stock: sell sold
	graphics nvidia: gpu
	computer pc laptop: machine
	look watch: view
	group term semester cohort: course archive
	wifi internet offline: connection
	update: upgrade`

// terms returns the stems of a text's words.
func terms(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for i, word := range words {
		for _, suffix := range []string{"s", "ing", "ed", "e"} {
			if stem, ok := strings.CutSuffix(word, suffix); ok && len(stem) > 2 {
				word = stem
			}
		}
		if n := len(word); n > 3 && word[n-1] == word[n-2] { // as in "stopped"
			word = word[:n-1]
		}
		words[i] = word
	}
	return words
}

// searchIndex ranks sections with BM25.
type searchIndex struct {
	entries       []entry
	sections      map[string]float64 // how many contain each term
	averageLength float64
}

type entry struct {
	*section
	counts         map[string]float64 // a term in a title counts several times
	length, weight float64
}

func newSearchIndex(e *edition) *searchIndex {
	index := &searchIndex{sections: map[string]float64{}}
	for _, p := range e.Pages {
		for _, s := range p.Sections {
			if len(s.blocks) == 0 || p.file == indexFile || p.Group == developers {
				continue
			}
			words := slices.Concat(terms(strings.Join(s.blocks, " ")), terms(p.Title), slices.Repeat(terms(s.Title), 4))
			row := entry{section: s, counts: map[string]float64{}, length: float64(len(words)), weight: 1}
			if e.Staff && (p.Group == reference || p.Group == participants || p.Topic == "changelog") {
				row.weight = 0.7
			}
			for _, term := range words {
				if row.counts[term]++; row.counts[term] == 1 {
					index.sections[term]++
				}
			}
			index.entries = append(index.entries, row)
			index.averageLength += row.length
		}
	}
	index.averageLength /= float64(len(index.entries))
	return index
}

type result struct {
	*section
	Excerpt string
	score   float64
}

// search returns the sections that best match a question. Words that share a paragraph count for more.
func (index *searchIndex) search(question string) (results []result) {
	query := index.parse(question[:min(len(question), maxQuestion)])
	for _, e := range index.entries {
		score := query.score(func(term string) float64 {
			return 2.2 * e.counts[term] / (e.counts[term] + 0.6 + 0.6*e.length/index.averageLength)
		})
		if score == 0 {
			continue
		}
		best, excerpt := -1.0, ""
		for i, block := range e.blocks {
			words := terms(block)
			if s := query.score(func(term string) float64 { return float64(min(slices.Index(words, term)+1, 1)) }); s > best {
				best, excerpt = s, strings.Join(e.blocks[i:min(i+3, len(e.blocks))], " ")
			}
		}
		if len(excerpt) > excerptLength {
			excerpt = excerpt[:strings.LastIndexByte(excerpt[:excerptLength], ' ')+1] + "…"
		}
		results = append(results, result{e.section, excerpt, (score + best/2) * e.weight})
	}
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.score, a.score) })
	return results[:min(len(results), maxResults)]
}

// query has, for each word of a question, the weight of that word and of its synonyms.
type query []map[string]float64

func (index *searchIndex) parse(question string) (q query) {
	rarity := func(term string) float64 { return math.Log(1 + float64(len(index.entries))/(index.sections[term]+1)) }
	ignored := terms(stopWords)
	for _, word := range terms(question) {
		if slices.Contains(ignored, word) {
			continue
		}
		weights := map[string]float64{}
		for line := range strings.Lines(synonyms) {
			if everyday, ours, _ := strings.Cut(line, ":"); slices.Contains(terms(everyday), word) {
				for _, term := range terms(ours) {
					weights[term] = 0.9 * min(rarity(term), rarity(word))
				}
			}
		}
		weights[word] = rarity(word)
		q, ignored = append(q, weights), append(ignored, word)
	}
	return q
}

// score adds up the best match of each word.
func (q query) score(match func(term string) float64) (sum float64) {
	for _, weights := range q {
		best := 0.0
		for term, weight := range weights {
			best = max(best, weight*match(term))
		}
		sum += best
	}
	return sum
}
