package server

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/server/config"
)

const sortedNumbers = "FT.AGGREGATE numbers * SORTBY 1 @n MAX 10000 WITHCURSOR"

// withNumbers returns a client of a node that has an index on the numbers from 0 on.
func withNumbers(t *testing.T, in *instance, count int) *wire {
	w := dial(t, "tcp", in.addr)
	lines := []string{"FT.CREATE numbers PREFIX 1 n: SCHEMA n NUMERIC"}
	for n := range count {
		lines = append(lines, fmt.Sprintf("HSET n:%d n %[1]d", n))
	}
	w.do(t, lines...)
	return w
}

var (
	numberInPage = regexp.MustCompile(`\r\nn\r\n\$\d+\r\n(\d+)`)
	endOfPage    = regexp.MustCompile(`:(\d+)\r\n$`)
)

// page returns the numbers in a reply, and its cursor.
func (w *wire) page(t *testing.T, line string) (numbers, id string) {
	t.Helper()
	reply := w.do(t, line)
	end := endOfPage.FindStringSubmatch(reply)
	if end == nil {
		t.Fatalf("%s replied %.200q", line, reply)
	}
	for _, match := range numberInPage.FindAllStringSubmatch(reply, -1) {
		numbers += match[1] + " "
	}
	return strings.TrimSpace(numbers), end[1]
}

func notFound(id string) string { return "-Cursor not found, id: " + id + "\r\n" }

func TestACursorGivesEachRowOnceOnAnyConnection(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	withNumbers(t, in, 9)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		first, second := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
		first.do(t, hello)
		second.do(t, hello)
		numbers, id := first.page(t, sortedNumbers+" COUNT 2")
		first.Close()
		if n, err := strconv.ParseUint(id, 10, 53); n == 0 || err != nil {
			t.Fatalf("the cursor is %s", id)
		}
		pages, next := []string{numbers}, id
		for _, option := range []string{"", " COUNT 1", "", " COUNT 100"} {
			numbers, next = second.page(t, "FT.CURSOR READ numbers "+next+option)
			pages = append(pages, numbers)
		}
		if got := strings.Join(pages, "|"); got != "0 1|2 3|4|5|6 7 8" || next != "0" {
			t.Errorf("%s: the pages are %s, and the last cursor is %s", hello, got, next)
		}
		second.want(t, "FT.CURSOR READ numbers "+id, notFound(id))
	}
}

func TestAPageHasTheFormOfTheWholeReply(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 1001)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		w.do(t, hello)
		_, id := w.page(t, sortedNumbers) // it has 1000 rows
		w.want(t, "FT.CURSOR READ numbers "+id, w.do(t, sortedNumbers+" LIMIT 1000 1"))
	}
}

func TestACursorKeepsItsPlaceInAPipeline(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, func(v *config.Settings) { v.SlowerThanMicros = 0 }), 1)
	replies := w.do(t, "HSET n:1 n 1", sortedNumbers+" COUNT 1", "HSET n:2 n 2")
	match := regexp.MustCompile(`(?s)^:1\r\n\*2\r\n.*:(\d+)\r\n:1\r\n$`).FindStringSubmatch(replies)
	if match == nil {
		t.Fatalf("the replies are %q", replies)
	}
	if numbers, _ := w.page(t, "FT.CURSOR READ numbers "+match[1]+" COUNT 9"); numbers != "1" {
		t.Errorf("the second page has %q, want only the document from before the cursor", numbers)
	}
	awaitField(t, w, "INFO commandstats", "cmdstat_ft.aggregate:calls=1,", "cmdstat_ft.cursor:calls=1,")
	awaitField(t, w, "SLOWLOG GET", "WITHCURSOR")
}

func TestATransactionGetsAllRowsAndMayReadACursor(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 3)
	for command, want := range map[string]string{sortedNumbers + " COUNT 1": "0 1 2", "FT.CURSOR READ numbers ID": "2"} {
		_, id := w.page(t, sortedNumbers+" COUNT 2")
		w.do(t, "MULTI", strings.Replace(command, "ID", id, 1))
		if numbers, next := w.page(t, "EXEC"); numbers != want || next != "0" {
			t.Errorf("%s: the rows are %q, and the cursor is %s", command, numbers, next)
		}
	}
}

func TestWrongUsesOfACursor(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin, owner := withNumbers(t, in, 9), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ada on nopass ~n:* +@all", "+OK\r\n")
	owner.want(t, "AUTH ada any", "+OK\r\n")
	_, id := owner.page(t, sortedNumbers+" COUNT 1")
	for _, step := range []struct {
		client     *wire
		line, want string
	}{
		{owner, "FT.AGGREGATE other * WITHCURSOR", "-other: no such index"},
		{owner, "FT.CURSOR READ numbers x", "-Bad cursor ID"},
		{owner, "FT.CURSOR SKIP numbers ID", "-Unknown subcommand"},
		{owner, "FT.CURSOR READ numbers ID COUNT", "-ERR syntax"},
		{owner, "FT.CURSOR READ numbers ID COUNT -1", "-Bad value for COUNT"},
		{owner, "FT.CURSOR READ other ID", notFound(id)},
		{admin, "FT.CURSOR READ numbers ID", notFound(id)},
		{admin, "FT.CURSOR DEL numbers ID", "-Cursor does not exist"},
		{owner, "HELLO 3", "%"},
		{owner, "FT.CURSOR READ numbers ID", "-" + errCursorProto},
		{owner, "HELLO 2", "*"},
		{admin, "ACL SETUSER ada resetkeys ~n:1*", "+OK"},
		{owner, "FT.CURSOR READ numbers ID", "-NOPERM"},
		{admin, "ACL SETUSER ada ~n:*", "+OK"},
		{owner, "FT.CURSOR READ numbers ID", "*2\r\n*2\r\n:9\r\n*2\r\n$1\r\nn\r\n$1\r\n1\r\n"},
		{admin, "FT.DROPINDEX numbers", "+OK"},
		{owner, "FT.CURSOR READ numbers ID", "-numbers: no such index"},
		{owner, "FT.CURSOR DEL numbers ID", "+OK"},
		{owner, "FT.CURSOR READ numbers ID", notFound(id)},
	} {
		if got := step.client.do(t, strings.Replace(step.line, " ID", " "+id, 1)); !strings.HasPrefix(got, step.want) {
			t.Fatalf("%s replied %q, want %q", step.line, got, step.want)
		}
	}
}

func TestAnotherNodeNamesThatOfTheCursor(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, nil, patient)
	_, id := withNumbers(t, nodes[0], 2).page(t, sortedNumbers+" COUNT 1")
	want := "-Cursor not found, id: " + id + ". Use the node that has made the cursor: n1\r\n"
	dial(t, "tcp", nodes[1].addr).want(t, "FT.CURSOR READ numbers "+id, want)
}

func TestAnIdleCursorEnds(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := withNumbers(t, in, 2)
	_, id := w.page(t, sortedNumbers+" COUNT 1 MAXIDLE 1")
	await.Until(t, "no client holds memory", func() bool { return in.usedClientMemory() == 0 })
	w.want(t, "FT.CURSOR READ numbers "+id, notFound(id))
}

func TestCursorsGiveWayLikeClients(t *testing.T) {
	t.Parallel()
	const limitBytes, cursors = 1 << 20, 200
	in := start(t, func(v *config.Settings) { v.ClientMemory = config.ClientMemory{Bytes: limitBytes} })
	w := withNumbers(t, in, 3)
	var ids []string
	for range cursors {
		reply := w.do(t, sortedNumbers+" COUNT 1")
		if end := endOfPage.FindStringSubmatch(reply); end != nil {
			ids = append(ids, end[1])
		} else if reply != "-"+errCursorMemory+"\r\n" {
			t.Fatalf("the reply is %q", reply)
		}
	}
	if used := in.usedClientMemory(); used > limitBytes || used < limitBytes/2 {
		t.Errorf("the cursors count %d bytes, and the limit is %d", used, limitBytes)
	}
	kept := 0
	for _, id := range ids {
		if w.do(t, "FT.CURSOR DEL numbers "+id) == "+OK\r\n" {
			kept++
		}
	}
	if kept == 0 || kept > limitBytes/smallClientBytes {
		t.Errorf("%d of %d cursors were kept", kept, cursors)
	}
	await.Until(t, "no client holds memory", func() bool { return in.usedClientMemory() == 0 })
}

func TestNoCursorHasAPartOfItsResult(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 100_000 }), 3)
	for n := range 3 {
		w.want(t, fmt.Sprintf("HSET n:%d text %s", n, strings.Repeat("x", 50_000)), ":1\r\n")
	}
	w.want(t, "FT.AGGREGATE numbers * LOAD * WITHCURSOR COUNT 2", "-"+errCursorMemory+"\r\n")
	w.want(t, "FT.AGGREGATE numbers * LOAD * ADDSCORES WITHCURSOR COUNT 1", "-"+errCursorMemory+"\r\n")

	_, id := w.page(t, "FT.AGGREGATE numbers * LOAD * WITHCURSOR COUNT 1")
	w.want(t, "FT.CURSOR READ numbers "+id+" COUNT 2", "-"+errCursorMemory+"\r\n")
	if numbers, _ := w.page(t, "FT.CURSOR READ numbers "+id+" COUNT 1"); numbers != "1" {
		t.Errorf("after an error, the page has %q, want the second document", numbers)
	}
}

// pages reads a cursor to its end.
func (w *wire) pages(t *testing.T, id string) (pages []string) {
	t.Helper()
	for numbers := ""; id != "0"; {
		numbers, id = w.page(t, "FT.CURSOR READ numbers "+id)
		pages = append(pages, numbers)
	}
	return pages
}

func TestThePagesOfACursorAreTheWholeResult(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 12)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		w.do(t, hello)
		for _, rest := range []string{
			"* LOAD *", "@n>2 DIALECT 2 LOAD 1 @n", "* FILTER @n%2==0", "* LOAD 1 @n LIMIT 2 7",
			"* LOAD * SORTBY 2 @n DESC",
			"* APPLY 0-@n AS m SORTBY 1 @m LIMIT 1 9 FILTER @n!=5 APPLY @n*2 AS n", "* LOAD 1 @n ADDSCORES",
			"* APPLY @n%7 AS n GROUPBY 1 @n", "* INKEYS 4 n:1 n:3 n:5 n:7 LOAD 1 @n", "* FILTER @n>99",
		} {
			want, _ := w.page(t, "FT.AGGREGATE numbers "+rest+" WITHCURSOR")
			first, id := w.page(t, "FT.AGGREGATE numbers "+rest+" WITHCURSOR COUNT 3")
			if got := strings.TrimSpace(first + " " + strings.Join(w.pages(t, id), " ")); got != want {
				t.Errorf("%s: the pages of %s have %q, want %q", hello, rest, got, want)
			}
		}
	}
}

func TestACursorLoadsEachPageWhenItIsRead(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 10)
	_, id := w.page(t, "FT.AGGREGATE numbers @n<=50 DIALECT 2 LOAD * WITHCURSOR COUNT 2")
	w.do(t, "DEL n:0 n:2 n:3 n:4", "HSET n:5 n 50", "HSET n:6 n 60", "HSET n:0 n 0", "HSET n:10 n 10",
		"FT.DROPINDEX numbers", "FT.CREATE numbers PREFIX 1 n: SCHEMA n NUMERIC")
	if got, want := strings.Join(w.pages(t, id), "|"), "50 7|8 9|"; got != want {
		t.Errorf("the other pages are %q, want %q", got, want)
	}
}

func TestACursorStaysWithItsIndexAndItsDialect(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 6)
	w.do(t, "FT.CREATE other PREFIX 1 o: SCHEMA n NUMERIC", "FT.ALIASADD alias numbers")
	_, id := w.page(t, "FT.AGGREGATE alias -@n:[0,0]@n:[0,4] LOAD * WITHCURSOR COUNT 2")
	w.do(t, "FT.ALIASUPDATE alias other", "CONFIG SET search-default-dialect 2")
	if numbers, _ := w.page(t, "FT.CURSOR READ alias "+id+" COUNT 3"); numbers != "3 4 5" {
		t.Errorf("the second page has %q", numbers)
	}
	_, id = w.page(t, "FT.AGGREGATE numbers * LOAD * WITHCURSOR COUNT 2")
	w.do(t, "FT.DROPINDEX numbers", "FT.CREATE numbers PREFIX 1 m: SCHEMA n NUMERIC")
	w.want(t, "FT.CURSOR READ numbers "+id, "-The index was dropped while the cursor was idle\r\n")
}

func TestAFullLastPageLeavesTheCursorOpen(t *testing.T) {
	t.Parallel()
	w := withNumbers(t, start(t, nil), 4)
	for _, rest := range []string{
		"LOAD * WITHCURSOR COUNT 4", "LOAD * WITHCURSOR COUNT 2", "GROUPBY 1 @n WITHCURSOR COUNT 2",
	} {
		numbers, id := w.page(t, "FT.AGGREGATE numbers * "+rest)
		if numbers == "0 1" {
			_, id = w.page(t, "FT.CURSOR READ numbers "+id)
		}
		w.want(t, "FT.CURSOR READ numbers "+id, "*2\r\n*1\r\n:0\r\n:0\r\n")
	}
}
