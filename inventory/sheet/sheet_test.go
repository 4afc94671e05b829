package sheet

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	utf "golang.org/x/text/encoding/unicode"
)

// A table has the same meaning whatever program saved it and whatever names people use.
func TestATableIsReadHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	want := []map[string]string{
		{"name": "silo-1", "ip": "10.40.0.11", "netmask": "24", "mac": "0c:c4:7a:5e:10:21", "serial": "S1", "bmc.address": "10.99.0.11", "labels.rack": "r07"},
		{"name": "silo-2", "ip": "10.40.0.12", "mac": "0c:c4:7a:5e:10:22", "serial": "0042"},
	}
	comma := "Hostname,IP Address,MAC,Service Tag,iDRAC IP,Rack,Owner\nSILO-1,10.40.0.11/24,0CC47A5E1021,S1,10.99.0.11,r07,Jörg\nsilo-2,10.40.0.12,0cc4.7a5e.1022,0042,-,n/a,\n"
	utf16, err := utf.UTF16(utf.LittleEndian, utf.UseBOM).NewEncoder().String(strings.ReplaceAll(comma, ",", "\t"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"commas":                  comma,
		"semicolons":              strings.ReplaceAll(comma, ",", ";"),
		"tabs in UTF-16":          utf16,
		"a byte order mark":       "\ufeff" + comma,
		"Latin-1 in a remark":     strings.ReplaceAll(comma, "ö", "\xf6"),
		"Windows' line ends":      strings.ReplaceAll(comma, "\n", "\r\n"),
		"an old Mac's line ends":  strings.ReplaceAll(comma, "\n", "\r"),
		"and a cell of two lines": strings.ReplaceAll(strings.ReplaceAll(comma, "\n", "\r"), "Jörg", "\"a\nb\""),
		"a title above":           "Rack list 2026,,,,,,\n,,,,,,\n" + comma,
		"a line that names ;":     "sep=;\n" + strings.ReplaceAll(comma, ",", ";"),
		"quotes and blank lines":  "\n\"" + strings.ReplaceAll(strings.ReplaceAll(strings.TrimSuffix(comma, "\n"), ",", "\",\""), "\n", "\"\n\n\"") + "\"\n",
		"unbreakable spaces":      strings.ReplaceAll(comma, "S1", "\u00a0S1\u00a0"),
	} {
		table, err := read([]byte(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := make([]map[string]string, 0, len(table.Rows))
		for _, r := range table.Rows {
			got = append(got, r.Values)
		}
		if diff := cmp.Diff(want, got); diff != "" || !cmp.Equal(table.Ignored, []string{"Owner"}) {
			t.Errorf("%s: ignored %q, machines (-want +got):\n%s", name, table.Ignored, diff)
		}
	}
}

func TestWhatCannotBeMeantIsToldByItsLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"name,serial\na,1.23457E+11\n":                                "line 2: serial is \"1.23457E+11\": the spreadsheet has rounded it",
		"name;serial\n\nb;1\na;1,23457E+11\n":                         "line 4: serial",
		"ip,mask\n10.0.0.1/16,255.255.0.0\n10.0.0.2/24,255.255.0.0\n": "line 3: ip ends with /24",
		"name,serial\na,#REF!\n":                                      "line 2: serial",
		"PK\x03\x04…":                                                 "it is a workbook",
		"name,site\na,Bonn\nb,K\xf6ln\n":                              "line 3: site is not UTF-8",
		"n\x00a\x00m\x00e\x00\n\x00a\x00":                             "byte order mark",
		"colour,size\nred,2\n":                                        "known headings",
		"name,serial\n":                                               "no machines",
		"":                                                            "known headings",
		"name,serial\n" + strings.Repeat("a,b\n", maxRows+9):          "line 50002",
		strings.Repeat("x", MaxBytes+1):                               "split it",
	} {
		if _, err := read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q: error %v, want %q", text, err, want)
		}
	}
}

func TestAnOptionDoesNotSilentlyMissWhatIsNotUTF8(t *testing.T) {
	t.Parallel()
	const table = "name,owner,Ger\xe4t\na,J\xf6rg,S1\n"
	for want, options := range map[string]Options{
		"line 2: owner is not UTF-8": {Where: map[string][]string{"owner": {"Jörg"}}},
		"heading is not UTF-8":       {Columns: map[string]string{"Gerät": "serial"}},
	} {
		if _, err := options.Read([]byte(table)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestAQuoteThatIsNotClosedIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	const headings = "name,serial,rack,password\n"
	for text, want := range map[string]string{
		headings + "a,A,\"r1,hunter2\nb,B,r2,hunter3\n":                 "line 2: ",
		headings + "a,A,\"r1,hunter2\nb,B,\"r2,hunter3\n":               "line 2: ",
		headings + "a,A,\"r1,hunter2\nb,B,r2\",hunter3\n":               "line 2: ",
		headings + "a,A,r1,\"two\r\nlines\"\r\n\r\nb,B,\"r2,hunter3":    "line 5: ",
		headings + "a,A,r1,\"hunter2\nb,B,r2,hunter3\n":                 "line 2: ",
		"name;serial;\"rack;password\na;A;r1;hunter2\nb;B;r2;hunter3\n": "line 1: ",
	} {
		if table, err := read([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: %v, error %v, want %q", text, table.Rows, err, want)
		}
	}
}

func TestQuotesInsideOfACellAreText(t *testing.T) {
	t.Parallel()
	table, err := read([]byte("name,rack,notes\r\na,19\" left,\"two\r\nlines\"\r\nb,\"19\"\", right\",\"\""))
	if err != nil || len(table.Rows) != 2 || table.Rows[0].Values["labels.rack"] != `19" left` || table.Rows[1].Values["labels.rack"] != `19", right` {
		t.Errorf("%v, error %v", table.Rows, err)
	}
}

// Passwords are never read. A finding names only the column.
func TestPasswordsStayInTheTable(t *testing.T) {
	t.Parallel()
	table, err := read([]byte("name,bmc,BMC Password,iLO pw\na,10.0.0.1,hunter2,hunter3\n"))
	if err != nil || !cmp.Equal(table.Secret, []string{"BMC Password", "iLO pw"}) || strings.Contains(strings.Join(valuesOf(table), " "), "hunter") {
		t.Errorf("%+v, error %v", table, err)
	}
}

func valuesOf(t Table) (values []string) {
	for _, r := range t.Rows {
		for _, v := range r.Values {
			values = append(values, v)
		}
	}
	return values
}

// FuzzRead checks that reading any file ends and returns no empty machine.
func FuzzRead(f *testing.F) {
	f.Add([]byte("name,ip\na,10.0.0.1\n"))
	f.Add([]byte("\xff\xfen\x00a\x00m\x00e\x00"))
	f.Add([]byte("name,site\na,K\xf6ln\n"))
	f.Add([]byte("name;\"serial\nx"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		table, err := read(raw)
		if err != nil {
			return
		}
		for _, r := range table.Rows {
			if len(r.Values)+len(r.MACs) == 0 || r.Line < 1 {
				t.Errorf("an empty machine in line %d", r.Line)
			}
			for field, value := range r.Values {
				if strings.ContainsAny(value, undecoded+"\x00") {
					t.Errorf("%s is %q", field, value)
				}
			}
		}
	})
}
