package classlist

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// role is the kind of data in a column, according to its heading.
type role int

const (
	unknown role = iota
	other        // a known heading that isn't a name
	person       // "Student": a name, unless another column is headed as one
	anyName      // "Name": the whole name, or the half that no other column has
	fullName
	firstName
	lastName
)

// roles maps headings to their meaning. Keys are folded, without spaces or filler words.
var roles = func() map[string]role {
	m := map[string]role{}
	for r, words := range map[role]string{
		anyName: "name names namen nom noms nombre nombres nome nomi naam namn navn nimi nev heisst имя 名前 名字 이름 שם الاسم ονομα",
		fullName: `fullname displayname firstandlastname firstlastname firstnameandlastname firstnamelastname firstnameandsurname nameandsurname namesurname
			lastfirst lastnamefirstname surnamefirstname vollstandigername vorundnachname vornameundnachname namevorname vornamenachname nomcomplet nometprenom
			nomprenom prenomnom prenometnom nombrecompleto nombreyapellido nombreyapellidos apellidosynombre nomecompleto nomeecognome cognomeenome
			volledigenaam imieinazwisko adsoyad adısoyadı фио 氏名 姓名 성명`,
		firstName: "first firstname firstnames givenname givennames forename forenames vorname vornamen prenom prenoms voornaam fornamn fornavn etunimi imie jmeno primeironome 名",
		lastName: `last lastname surname familyname nachname familienname zuname nomfamille apellido apellidos primerapellido segundoapellido cognome sobrenome apelido
			achternaam efternamn etternavn efternavn sukunimi nazwisko prijmeni soyad soyadı фамилия 姓 επωνυμο`,
		other: `email emails mail emailaddress emailadresse mailadresse adresseemail courriel correo correoelectronico epost timestamp zeitstempel horodateur marcatemporal
			id number nr phone phonenumber telefon telephone mobile username role group class course notes date status middlename preferredname メールアドレス`,
	} {
		for word := range strings.FieldsSeq(words) {
			m[fold(word)] = r
		}
	}
	return m
}()

var (
	fillers     = wordSet("what whats is s your please enter the of legal required wie ist du dein ihr des der votre ton quel est de l tu su cual es del seu il tuo je uw")
	personWords = wordSet(`student students participant participants attendee attendees learner learners pupil pupils person people member members
		teilnehmer teilnehmerin teilnehmende schuler studierende etudiant etudiants eleve eleves alumno alumnos estudiante estudiantes participante participantes aluno studente deelnemer`)
	aside = regexp.MustCompile(`\([^)]*\)|\[[^\]]*\]`)
)

// fold lowers the case, drops accents and turns punctuation into spaces.
func fold(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Mn, r):
			return -1
		case unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return ' '
	}, norm.NFD.String(strings.ReplaceAll(text, "ß", "ss")))
}

func roleOf(cell string) role {
	if len(cell) > 200 || strings.Contains(cell, "@") {
		return unknown
	}
	switch whole := strings.Join(strings.Fields(fold(cell)), ""); whole {
	case "namefirst":
		return firstName
	case "namelast":
		return lastName
	}
	var key strings.Builder
	fallback := unknown
	for word := range strings.FieldsSeq(fold(aside.ReplaceAllString(cell, " "))) {
		if personWords[word] {
			fallback = person
		} else if !fillers[word] {
			key.WriteString(word)
		}
	}
	if key.Len() == 0 {
		return fallback
	}
	if r, ok := roles[key.String()]; ok {
		return r
	}
	for word := range personWords { // "StudentName"
		if rest, ok := strings.CutPrefix(key.String(), word); ok && roles[rest] > person {
			return roles[rest]
		}
	}
	return unknown
}

// headingScore is how sure it is that cells are headings. 0 means that they aren't.
func headingScore(cells []string) int {
	score := 0
	for _, cell := range cells {
		switch r := roleOf(cell); {
		case isAddress(cell):
			return 0
		case r == unknown:
		case r == other || r == person || strings.EqualFold(cell, "last") || strings.EqualFold(cell, "first"):
			score++ // These also occur as values and surnames.
		default:
			score += 2
		}
	}
	if score < 2 {
		return 0
	}
	return score
}

// isHeadingLine reports whether a line is one heading, or several separated by spaces.
func isHeadingLine(line string) bool {
	if r := roleOf(line); r != unknown {
		return true
	}
	words := strings.Fields(line)
	for _, word := range words {
		if roleOf(word) == unknown {
			return false
		}
	}
	return headingScore(words) > 0
}

var (
	total = regexp.MustCompile(`(?i)^(?:(?:grand |sub)?totals?|count|summe|gesamt|anzahl|totale|totaal)(?:$|[\s:]+(?:\d|students|participants|people))|^(?:sum|average|mean)(?:$|[\s:]+\d)|^\d+ (?:students|participants|people|rows|records|teilnehmer)\b|^\(\d+ rows?\)|^points possible$`)
	title = regexp.MustCompile(`(?i):$|: |^(?:page|seite|group|gruppe|groupe|grupo|team) (?:\d+|\pL)(?: of \d+)?$|^wait(?:ing)? ?list$|^end of |^sent from |^(?:hi|hello|dear|thanks|regards)\b.*[,!]$|` +
		`\b(?:class ?list|list of|roster|workshop|course|semester|participants|students|attendees|attendance|enrol+ments?|exported|generated|printed|confidential|report|teilnehmer(?:liste)?|klassenliste|liste des|lista de)\b`)
	year = regexp.MustCompile(`\b(?:19|20)\d\d\b`)
)

// maxWords is the most words that a line can have and still be taken for a name.
const maxWords = 8

// isRemark reports whether text reads like a title, a total or a sentence.
func isRemark(text string) bool {
	var words []string
	for word := range strings.FieldsSeq(aside.ReplaceAllString(text, " ")) {
		if !strings.Contains(word, "@") {
			words = append(words, word)
		}
	}
	bare := strings.Join(words, " ")
	return total.MatchString(strings.TrimSpace(text)) || title.MatchString(bare) || len(words) > maxWords
}

// Reasons for skipping a line.
const (
	whyHeading = "heading"
	whyAbove   = "above the headings"
	whyRemark  = "looks like a title, note or total"
	whyNoName  = "no name"
)
