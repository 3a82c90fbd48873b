// Asks Porcupine whether a history of versioned registers is linearizable.
//
// The argument is a file with the JSON array of History::register_calls. The exit code is 0 if the
// history is linearizable, 1 if it is not, and 2 if there is no verdict.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

const timeout = 2 * time.Minute

type call struct {
	// "read", "write", "refused" for a write with a wrong version, or "unknown" for a write that
	// may take effect at any later time, or never.
	Kind     string
	Register string
	Value    uint64
	// The version that a write demands, or -1.
	Expected int
	// The version in the answer.
	Version  int
	Sent     int64
	Answered int64
	// For a read: how many reads of the same version were sent before it.
	rank int
}

type state struct {
	value   uint64
	version int
	// The reads that have returned this version.
	reads int
	// The unknown writes that never took effect are placed after the end.
	hasEnded bool
}

// The pairs of version and value that answers have shown. Each version and each value occurs once in
// a register's life, so an unknown write that contradicts a pair is part of no linearization.
// Refusing it at once keeps the search from trying all subsets of those writes.
type shown struct {
	values   map[int]uint64
	versions map[uint64]int
	// The number of reads of each version. All of them precede the next write, and they commute.
	// Placing them in the order of sending keeps the search from trying all subsets of them.
	reads map[int]int
}

func (s shown) allows(next state) bool {
	if value, isShown := s.values[next.version]; isShown {
		return value == next.value
	}
	_, isShown := s.versions[next.value]
	return !isShown
}

func step(now state, c call, answers shown) (bool, state) {
	matches := c.Expected == -1 || c.Expected == now.version
	mayWrite := matches && now.reads == answers.reads[now.version]
	written := state{value: c.Value, version: now.version + 1}
	switch c.Kind {
	case "read":
		read := state{value: now.value, version: now.version, reads: now.reads + 1}
		return c.Value == now.value && c.Version == now.version && c.rank == now.reads, read
	case "write":
		return mayWrite && c.Version == written.version, written
	case "refused":
		return !matches, now
	case "unknown":
		if now.hasEnded {
			return true, now
		}
		return mayWrite && answers.allows(written), written
	case "end":
		return true, state{hasEnded: true}
	}
	panic("unknown kind of call: " + c.Kind)
}

func check(calls []call) porcupine.CheckResult {
	answers := shown{map[int]uint64{}, map[uint64]int{}, map[int]int{}}
	end := porcupine.Operation{Input: call{Kind: "end"}, Call: math.MaxInt64 - 1, Return: math.MaxInt64}
	history := []porcupine.Operation{end}
	sort.SliceStable(calls, func(a, b int) bool { return calls[a].Sent < calls[b].Sent })
	for _, c := range calls {
		switch c.Kind {
		case "unknown":
			c.Answered = math.MaxInt64
		case "read":
			c.rank = answers.reads[c.Version]
			answers.reads[c.Version]++
			fallthrough
		case "write":
			answers.values[c.Version] = c.Value
			answers.versions[c.Value] = c.Version
		}
		history = append(history, porcupine.Operation{Input: c, Call: c.Sent, Return: c.Answered})
	}
	model := porcupine.Model{
		Init: func() any { return state{} },
		Step: func(now, input, _ any) (bool, any) { return step(now.(state), input.(call), answers) },
	}
	return porcupine.CheckOperationsTimeout(model, history, timeout)
}

func giveUp(why any) {
	log.Print(why)
	os.Exit(2)
}

func main() {
	if len(os.Args) != 2 {
		giveUp("usage: porcupine HISTORY.json")
	}
	text, err := os.ReadFile(os.Args[1])
	if err != nil {
		giveUp(err)
	}
	var calls []call
	if err := json.Unmarshal(text, &calls); err != nil {
		giveUp(err)
	}
	if len(calls) == 0 {
		giveUp("the history is empty")
	}
	registers := map[string][]call{}
	for _, c := range calls {
		registers[c.Register] = append(registers[c.Register], c)
	}
	for name, ofRegister := range registers {
		switch check(ofRegister) {
		case porcupine.Illegal:
			fmt.Printf("not linearizable: the %d calls on %s\n", len(ofRegister), name)
			os.Exit(1)
		case porcupine.Unknown:
			giveUp(fmt.Sprintf("no verdict on %s within %v", name, timeout))
		}
	}
	fmt.Printf("linearizable: %d calls on %d registers\n", len(calls), len(registers))
}
