// Compares kogge's templates with Go's text/template and Sprig: cargo xtask judge templates.
//
// The arguments are the command that starts the example "render" of kogge-gotemplate. The judge
// fails if kogge has an output that Go does not have, or if a result in cases.txt is out of date.
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// The unit tests of the crate read the same files.
const folder = "../../crates/base/gotemplate/src/tests/"

var options = []string{"missingkey=default", "missingkey=zero", "missingkey=error"}

var base = template.New("base").Funcs(functions())

type request struct {
	Template   string          `json:"template"`
	Data       json.RawMessage `json:"data"`
	StringMaps []string        `json:"stringMaps"`
	Option     string          `json:"option"`
}

// Output is nil after an error.
type result struct {
	Output *string
	Error  string
}

type comparison struct {
	request
	inGo, inKogge result
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func renderInGo(asked request) result {
	var data map[string]any
	var typed struct{ Labels map[string]string }
	must(0, json.Unmarshal(asked.Data, &data))
	must(0, json.Unmarshal(asked.Data, &typed))
	data["labels"] = typed.Labels

	var out strings.Builder
	parsed, err := must(base.Clone()).Option(asked.Option).Parse(asked.Template)
	if err == nil {
		err = parsed.Execute(&out, data)
	}
	if err != nil {
		return result{Error: err.Error()}
	}
	return result{Output: new(out.String())}
}

// Renders each template with each option, in both programs.
func compare(templates []string, data []byte) []comparison {
	var all []comparison
	var input bytes.Buffer
	for _, text := range templates {
		for _, option := range options {
			asked := request{text, data, []string{"/labels"}, option}
			must(0, json.NewEncoder(&input).Encode(asked))
			all = append(all, comparison{request: asked, inGo: renderInGo(asked)})
		}
	}
	kogge := exec.Command(flag.Arg(0), flag.Args()[1:]...)
	kogge.Stdin = &input
	kogge.Stderr = os.Stderr
	answers := json.NewDecoder(bytes.NewReader(must(kogge.Output())))
	for index := range all {
		must(0, answers.Decode(&all[index].inKogge))
	}
	return all
}

func (it comparison) verdict() string {
	switch {
	case it.inKogge.Output == nil && it.inGo.Output == nil:
		return "error"
	case it.inKogge.Output == nil:
		return "refused"
	case it.inGo.Output != nil && *it.inGo.Output == *it.inKogge.Output:
		return "equal"
	}
	return "different"
}

func (it result) String() string {
	if it.Output == nil {
		return "error: " + it.Error
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	must(0, encoder.Encode(*it.Output))
	return strings.TrimSpace(text.String())
}

var details = regexp.MustCompile(`^line \d+: |".*"|'.*'`)

// Prints the counts and the differences. Returns whether there are no differences.
func report(title string, all []comparison, showsRefusals bool) bool {
	counts := map[string]int{}
	refusals := map[string]int{}
	for _, one := range all {
		verdict := one.verdict()
		counts[verdict]++
		if verdict == "different" && counts[verdict] <= 30 {
			fmt.Printf("%q with %s\n  Go:    %s\n  kogge: %s\n", one.Template, one.Option, one.inGo, one.inKogge)
		}
		if verdict == "refused" && showsRefusals {
			refusals[details.ReplaceAllString(one.inKogge.Error, "")]++
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(refusals)) {
		fmt.Printf("%6d %s\n", refusals[cause], cause)
	}
	fmt.Printf("%s: %d equal, %d errors in both, %d refused by kogge, %d different\n",
		title, counts["equal"], counts["error"], counts["refused"], counts["different"])
	return counts["different"] == 0
}

// Judges the templates of a table. Returns the table with today's results, and whether all agree.
func judgeTable(table string, data []byte, showsRefusals bool) (string, bool) {
	lines := strings.Split(table, "\n")
	var templates []string
	var places []int
	for index, line := range lines {
		if line != "" && !strings.HasPrefix(line, "#") {
			lines[index], _, _ = strings.Cut(line, " ⇒ ")
			templates = append(templates, strings.ReplaceAll(lines[index], "⏎", "\n"))
			places = append(places, index)
		}
	}
	all := compare(templates, data)
	for index, place := range places {
		one := all[index*len(options)]
		expected := one.verdict()
		if expected == "equal" {
			expected = one.inGo.String()
		}
		lines[place] += " ⇒ " + expected
	}
	return strings.Join(lines, "\n"), report("table", all, showsRefusals)
}

func main() {
	count := flag.Int("templates", 20000, "the number of generated templates")
	seed := flag.Uint64("seed", 0, "the seed of the generated templates")
	tablePath := flag.String("table", folder+"cases.txt", "the file with the table of cases")
	dataPath := flag.String("data", folder+"data.json", "the file with the data of all templates")
	writes := flag.Bool("write", false, "write the results into the table")
	showsRefusals := flag.Bool("refusals", false, "count the causes of kogge's refusals")
	flag.Parse()

	data := must(os.ReadFile(*dataPath))
	table := string(must(os.ReadFile(*tablePath)))
	current, passes := judgeTable(table, data, *showsRefusals)
	if *writes {
		must(0, os.WriteFile(*tablePath, []byte(current), 0o644))
	} else if current != table {
		fmt.Println("the results in the table are out of date: run the judge with --write")
		passes = false
	}
	generated := compare(generate(*seed, *count), data)
	if !report(fmt.Sprint("seed ", *seed), generated, *showsRefusals) || !passes {
		os.Exit(1)
	}
}
