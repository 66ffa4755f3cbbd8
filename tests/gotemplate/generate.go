package main

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

// The grammar of the generated templates. <name> stands for one of that rule's choices, which are
// separated by " ¦ " or by line breaks. Deep in a template, only a rule's first line is used.
var grammar = map[string]string{
	"nodes": `<node> ¦ <node> ¦ <node><node>`,
	"node": `{{<any>}} ¦ {{ <text> }} ¦ {{- <any> -}} ¦  x  ¦ {{$v}} ¦ {{$v = <any>}} ¦ {{$v := <any>}}
		{{<any>}} ¦ {{<text>}} ¦ {{<text>}} ¦ {{<any> | toJson}} ¦ {{<any> | typeOf}} ¦ {{- /* c */ -}}
		{{if <any>}}<nodes>{{end}} ¦ {{if <bool>}}<nodes>{{else if <any>}}<nodes>{{else}}<nodes>{{end}}
		{{with <any>}}{{.}}{{else with $v := <any>}}{{.a}}{{else}}<nodes>{{end}}
		{{range <list>}}{{.}}<jump>,{{else}}<nodes>{{end}} ¦ {{range $i, $v := <map>}}{{$i}}<nodes>{{end}}
		{{range $v = <any>}}<jump><nodes>{{end}} ¦ {{range $i, $v := <list>}}{{$i}}{{$v.a}}{{end}}
		{{template "t" <any>}} ¦ {{$v := <list>}}{{sortAlpha $v}}{{$v}}
		{{$m := <fresh>}}{{$n := $m}}{{$_ := set $m <key> <text>}}{{$n}}`,
	"jump": ` ¦ {{if <bool>}}{{break}}{{end}} ¦ {{if <bool>}}{{continue}}{{end}}`,
	"any": `<text> ¦ <number> ¦ <bool> ¦ <list> ¦ <map> ¦ $.absent ¦ $.null ¦ $.app.absent.a ¦ $.labels.x ¦ $v
		<text> ¦ <number> ¦ <list> ¦ <map> ¦ nil ¦ (default <any> <any>) ¦ (<any> | default <any>)
		(coalesce <any> <any>) ¦ (ternary <any> <any> <bool>) ¦ (and <any> <any>) ¦ (<any> | or <any>)
		(index <map> <key>) ¦ (index <list> <int>) ¦ (get <map> <key>) ¦ (dig <key> <key> <any> <map>)
		(first <list>) ¦ (last <list>) ¦ (<map>).a ¦ (<map>).a.b ¦ (fromJson (toJson <any>))
		(deepCopy <any>) ¦ (fromJson <text>) ¦ (slice <list> <int>) ¦ (slice <list> 0 <int>)`,
	"key": `"a" ¦ "a" ¦ "b" ¦ "name" ¦ "env" ¦ "_1" ¦ "a10" ¦ "a2" ¦ "A" ¦ "y"`,
	"text": `<letters> ¦ <letters> ¦ <letters> ¦ <key> ¦ <digits> ¦ $.name ¦ $.path.path ¦ $.labels.env ¦ $.lines ¦ ""
		(<unary> <text>) ¦ (<text> | <unary>) ¦ (<unary> <letters>) ¦ (<binary> <short> <text>) ¦ (<show> <any>) ¦ <any>
		(<show> <any>) ¦ (<words> <any> <any>) ¦ (replace <short> <short> <text>) ¦ (<sized> <int> <text>)
		(substr <int> <int> <text>) ¦ (slugify <int> <bool> <text>) ¦ (join <short> <any>)
		(printf "%<flags>s|%<flags>q" <text> <text>) ¦ (printf "%<flags><verb>" <number>) ¦ (printf "%<flags>v%%" <any>)
		(regexFind <pattern> <text>) ¦ (regexReplaceAll <pattern> <text> <replacement>) ¦ (b64dec (b64enc <text>))
		(regexReplaceAllLiteral <pattern> <text> <replacement>)`,
	"unary":       `upper ¦ lower ¦ title ¦ trim ¦ nospace ¦ kebabcase ¦ snakecase ¦ normalize ¦ slugify ¦ base ¦ dir ¦ ext ¦ clean ¦ b64enc ¦ b64dec ¦ sha1sum ¦ sha256sum ¦ adler32sum ¦ regexQuoteMeta`,
	"binary":      `trimAll ¦ trimPrefix ¦ trimSuffix`,
	"sized":       `trunc ¦ trunc ¦ repeat ¦ indent ¦ nindent ¦ slugify`,
	"show":        `toString ¦ toJson ¦ toPrettyJson ¦ toRawJson ¦ toYaml ¦ toYaml ¦ kindOf ¦ typeOf ¦ quote`,
	"words":       `print ¦ println ¦ quote ¦ squote ¦ cat ¦ urlquery`,
	"short":       `"" ¦ "/" ¦ "-" ¦ "a" ¦ "a." ¦ " " ¦ "é"`,
	"flags":       ` ¦  ¦ 5 ¦ -6 ¦ 04 ¦ + ¦ .2 ¦ 08.3 ¦ -05 ¦ .0 ¦ +07 ¦  6`,
	"verb":        `d ¦ d ¦ v ¦ f ¦ e ¦ g ¦ x ¦ X ¦ o ¦ b`,
	"replacement": `"" ¦ "-" ¦ "$1" ¦ "${1}x" ¦ "$1x" ¦ "$0$$" ¦ "$" ¦ "${2" ¦ "$01$2"`,
	"pattern":     "`<regex>` ¦ `<regex><regex>` ¦ `^<regex>` ¦ `<regex>$` ¦ `(?i)<regex>` ¦ ``",
	"regex": `<atom> ¦ <atom><times> ¦ <atom><times>
		(<regex>)<times> ¦ (<regex>|<regex>) ¦ (?:<regex><regex>) ¦ <regex><regex> ¦ (<regex>)`,
	"atom":   `a ¦ b ¦ . ¦ \d ¦ \w ¦ \W ¦ \s ¦ [a-z] ¦ [^a-z0-9] ¦ [*+.-] ¦ \. ¦ / ¦ - ¦ \b ¦ [[:upper:]] ¦ é`,
	"times":  `* ¦ + ¦ ? ¦ *? ¦ +? ¦ {2} ¦ {1,3} ¦ {,2}`,
	"digits": `"12" ¦ "-3" ¦ "010" ¦ "08" ¦ "0x1F" ¦ "1.0" ¦ "1.50" ¦ "1_0" ¦ "+7" ¦ "1e3" ¦ " 1" ¦ "true" ¦ "null" ¦ "1." ¦ "2001-01-01" ¦ "1:30"`,
	"int": `0 ¦ 1 ¦ 1 ¦ 2 ¦ 3 ¦ 7 ¦ -1 ¦ -4
		0 ¦ 1 ¦ 2 ¦ (len <list>) ¦ (len <key>) ¦ (int (mod <any> 9))`,
	"number": `<int> ¦ <int> ¦ $.replicas ¦ $.ratio ¦ $.million ¦ 2.5 ¦ -0.0 ¦ 1e21 ¦ 1e-7 ¦ 123456.789 ¦ 0.00001 ¦ 'a'
		(<sum> <any> <any>) ¦ (<sum> <number> <digits>) ¦ (<round> <number>) ¦ (<round> <digits>) ¦ (atoi <digits>) ¦ (len <any>)`,
	"sum":   `add ¦ sub ¦ mul ¦ div ¦ mod ¦ max ¦ min`,
	"round": `floor ¦ ceil ¦ float64 ¦ int ¦ int64 ¦ add1`,
	"bool": `true ¦ false ¦ $.enabled
		(<order> <text> <text>) ¦ (<order> <number> <number>) ¦ (<order> <any> <any>) ¦ (eq <any> <any> <any>)
		(not <any>) ¦ (empty <any>) ¦ (all <any> <any>) ¦ (any <any> <any>) ¦ (has <any> <list>) ¦ (hasKey <map> <key>)
		(contains <short> <text>) ¦ (hasPrefix <short> <text>) ¦ (hasSuffix <short> <text>) ¦ (isAbs <text>)
		(regexMatch <pattern> <text>) ¦ (deepEqual <any> <any>) ¦ (kindIs "string" <any>)
		(semverCompare "<range>" "<version>") ¦ (semverCompare "<range>" "<version>")`,
	"order":    `eq ¦ eq ¦ ne ¦ lt ¦ le ¦ gt ¦ ge`,
	"range":    `<bound> ¦ <bound> ¦ <bound>, <bound> ¦ <bound> <bound> ¦ <bound> || <bound>`,
	"bound":    `<operator><version> ¦ <operator> <version> ¦ <operator><part>.x ¦ <operator><part>.<part>.* ¦ <operator>*`,
	"operator": ` ¦ = ¦ != ¦ > ¦ >= ¦ >= ¦ < ¦ <= ¦ ~ ¦ ^`,
	"version":  `<part>.<part>.<part><suffix> ¦ v<part>.<part>.<part><suffix> ¦ <part>.<part><suffix> ¦ <part>`,
	"part":     `0 ¦ 1 ¦ 1 ¦ 2`,
	"suffix":   ` ¦  ¦  ¦  ¦ -0 ¦ -rc.1 ¦ -rc.10 ¦ -eks-1 ¦ +k3s1`,
	"list": `$.regions ¦ $.mixed ¦ $.path.segments ¦ (list) ¦ (list 1 2 1) ¦ (splitList "/" "c/a/b")
		(list <any> <any>) ¦ (<change> <list>) ¦ (<change> <list>) ¦ (<extend> <list> <any>) ¦ (concat <list> <list>)
		(splitList <short> <text>) ¦ (keys <map>) ¦ (values <map>) ¦ (pluck <key> <map> <map>) ¦ (until <int>)
		(untilStep <int> <int> <int>) ¦ (regexSplit <pattern> <text> <int>) ¦ (regexFindAll <pattern> <text> <int>)
		(fromYamlArray (toYaml <list>))`,
	"change": `rest ¦ initial ¦ reverse ¦ compact ¦ uniq ¦ sortAlpha ¦ toStrings`,
	"extend": `append ¦ prepend ¦ without`,
	"map": `$.app ¦ $.path ¦ $.labels ¦ (dict) ¦ (dict "a" (dict "b" 0))
		<fresh> ¦ <fresh> ¦ (pick <map> <key> <key>) ¦ (omit <map> <key>) ¦ (split <short> <text>)
		(splitn <short> <int> <text>) ¦ (fromYaml (toYaml <map>)) ¦ $.absent
		(fromYaml (print "a: " <scalar>)) ¦ (fromYaml (print <scalar> ": [" <scalar> "]\n")) ¦ (fromYaml <text>)`,
	"scalar": `<digits> ¦ <digits> ¦ <letters> ¦ <key> ¦ "~" ¦ "No" ¦ "0o7" ¦ ".5" ¦ "1e21" ¦ "'a'" ¦ "{a: 1, a: 2}"`,
	// Only copies are changed. Go's printer would overflow its stack for a map that contains itself.
	"fresh": `(deepCopy $.app) ¦ (dict <key> <any> <key> <any>) ¦ (dict <letters> <any> <letters> <any> <digits>)
		(merge (deepCopy <map>) (deepCopy <map>)) ¦ (mergeOverwrite (deepCopy <map>) (deepCopy <map>))
		(unset <fresh> <key>) ¦ (dict "a" <map>)`,
}

var alphabets = []string{"abAB01-_ ./", "aB1", "a./", "ab -:#\n'\"\\<&{*\t", "aé ßÄ世\u00a0\x01-"}

type generator struct{ *rand.Rand }

func generate(seed uint64, count int) []string {
	random := generator{rand.New(rand.NewPCG(seed, 0))}
	var templates []string
	for range count {
		text := random.expand("nodes", 2+random.IntN(5))
		if random.IntN(8) == 0 {
			text = random.damage(text)
		}
		templates = append(templates, `{{define "t"}}[{{.}}{{$}}]{{end}}{{$v := 1}}`+text)
	}
	return templates
}

func (random generator) expand(rule string, depth int) string {
	if rule == "letters" {
		return random.letters()
	}
	lines := strings.Split(grammar[rule], "\n\t\t")
	if depth <= 0 {
		lines = lines[:1]
	}
	choices := strings.Split(strings.Join(lines, " ¦ "), " ¦ ")
	parts := strings.Split(choices[random.IntN(len(choices))], "<")
	out := parts[0]
	for _, part := range parts[1:] {
		if name, after, isRule := strings.Cut(part, ">"); isRule {
			out += random.expand(name, depth-1) + after
		} else {
			out += "<" + part
		}
	}
	return out
}

// Returns a string literal. A few are long enough for YAML to fold them.
func (random generator) letters() string {
	alphabet := []rune(alphabets[random.IntN(len(alphabets))])
	length := random.IntN(10)
	if random.IntN(20) == 0 {
		length = 100
	}
	var text []rune
	for range length {
		text = append(text, alphabet[random.IntN(len(alphabet))])
	}
	return strconv.Quote(string(text))
}

// Removes, replaces or inserts one character, to compare the syntax that both programs accept.
func (random generator) damage(text string) string {
	const symbols = " \n.$|()-{}\"'`:=,_*\\+"
	letters := []rune(text)
	at := random.IntN(len(letters))
	inserted := string(symbols[random.IntN(len(symbols))])[:min(1, random.IntN(4))]
	return string(letters[:at]) + inserted + string(letters[at+random.IntN(2):])
}
