package web

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
)

// place is where machines are, as far as that can be told without telling where a single one is.
type place struct {
	Code  string // of a country; "": several, or nobody said
	Name  string
	Hosts uint64
}

// places are the countries that are named, and the others put together. None has fewer than protocol.LeastShown
// machines.
func places(s protocol.AnnouncedConcentration) (all []place) {
	rest := s.Hosts
	for _, c := range s.Countries {
		all = append(all, place{string(c.Country), nameOf(string(c.Country)), c.Hosts})
		rest -= min(rest, c.Hosts)
	}
	unsaid := min(rest, s.Unsaid)
	switch elsewhere := rest - unsaid; {
	case rest < protocol.LeastShown:
	case elsewhere < protocol.LeastShown || unsaid < protocol.LeastShown:
		all = append(all, place{"", "Elsewhere or not specified", rest})
	default:
		all = append(all, place{"", "Elsewhere", elsewhere}, place{"", "Not specified", unsaid})
	}
	return all
}

func most(all []place) (n uint64) {
	for _, p := range all {
		n = max(n, p.Hosts)
	}
	return n
}

const tileSize = 20 // the side of a square on the map, in its own units

type tile struct {
	Code, Class, Title string
	X, Y               int
}

type continent struct {
	Name          string
	Width, Height int
	Tiles         []tile
}

// world draws countries, those with more machines in a stronger colour.
func world(s protocol.AnnouncedConcentration) (all []continent) {
	hosts := map[string]uint64{}
	for _, c := range s.Countries {
		hosts[string(c.Country)] = c.Hosts
	}
	for _, c := range continents {
		one := continent{Name: c.name}
		for y, row := range strings.Split(strings.TrimSpace(c.rows), "\n") {
			codes := strings.Fields(row)
			one.Width, one.Height = len(codes)*tileSize, (y+1)*tileSize
			for x, code := range codes {
				if code == ".." {
					continue
				}
				t := tile{Code: code, Class: shade(hosts[code]), Title: nameOf(code), X: x * tileSize, Y: y * tileSize}
				if n := hosts[code]; n > 0 {
					t.Title = fmt.Sprintf("%s: %s machines", t.Title, count(n))
				}
				one.Tiles = append(one.Tiles, t)
			}
		}
		all = append(all, one)
	}
	return all
}

// shade is the class of a square, as the style sheet has it.
func shade(hosts uint64) string {
	switch {
	case hosts == 0:
		return "none"
	case hosts < 100:
		return "some"
	case hosts < 1000:
		return "many"
	}
	return "most"
}

// names are what countries are called, behind their codes of ISO 3166-1.
const names = `
AD Andorra, AE United Arab Emirates, AF Afghanistan, AG Antigua and Barbuda, AI Anguilla, AL Albania, AM Armenia, AO Angola, AQ Antarctica, AR Argentina,
AS American Samoa, AT Austria, AU Australia, AW Aruba, AX Åland, AZ Azerbaijan, BA Bosnia and Herzegovina, BB Barbados, BD Bangladesh, BE Belgium,
BF Burkina Faso, BG Bulgaria, BH Bahrain, BI Burundi, BJ Benin, BL Saint Barthélemy, BM Bermuda, BN Brunei, BO Bolivia, BQ Caribbean Netherlands,
BR Brazil, BS Bahamas, BT Bhutan, BV Bouvet Island, BW Botswana, BY Belarus, BZ Belize, CA Canada, CC Cocos Islands, CD Congo (Kinshasa),
CF Central African Republic, CG Congo (Brazzaville), CH Switzerland, CI Côte d’Ivoire, CK Cook Islands, CL Chile, CM Cameroon, CN China, CO Colombia, CR Costa Rica,
CU Cuba, CV Cape Verde, CW Curaçao, CX Christmas Island, CY Cyprus, CZ Czechia, DE Germany, DJ Djibouti, DK Denmark, DM Dominica,
DO Dominican Republic, DZ Algeria, EC Ecuador, EE Estonia, EG Egypt, EH Western Sahara, ER Eritrea, ES Spain, ET Ethiopia, FI Finland,
FJ Fiji, FK Falkland Islands, FM Micronesia, FO Faroe Islands, FR France, GA Gabon, GB United Kingdom, GD Grenada, GE Georgia, GF French Guiana,
GG Guernsey, GH Ghana, GI Gibraltar, GL Greenland, GM Gambia, GN Guinea, GP Guadeloupe, GQ Equatorial Guinea, GR Greece, GS South Georgia,
GT Guatemala, GU Guam, GW Guinea-Bissau, GY Guyana, HK Hong Kong, HM Heard and McDonald Islands, HN Honduras, HR Croatia, HT Haiti, HU Hungary,
ID Indonesia, IE Ireland, IL Israel, IM Isle of Man, IN India, IO British Indian Ocean Territory, IQ Iraq, IR Iran, IS Iceland, IT Italy,
JE Jersey, JM Jamaica, JO Jordan, JP Japan, KE Kenya, KG Kyrgyzstan, KH Cambodia, KI Kiribati, KM Comoros, KN Saint Kitts and Nevis,
KP North Korea, KR South Korea, KW Kuwait, KY Cayman Islands, KZ Kazakhstan, LA Laos, LB Lebanon, LC Saint Lucia, LI Liechtenstein, LK Sri Lanka,
LR Liberia, LS Lesotho, LT Lithuania, LU Luxembourg, LV Latvia, LY Libya, MA Morocco, MC Monaco, MD Moldova, ME Montenegro,
MF Saint Martin (French part), MG Madagascar, MH Marshall Islands, MK North Macedonia, ML Mali, MM Myanmar, MN Mongolia, MO Macao, MP Northern Mariana Islands, MQ Martinique,
MR Mauritania, MS Montserrat, MT Malta, MU Mauritius, MV Maldives, MW Malawi, MX Mexico, MY Malaysia, MZ Mozambique, NA Namibia,
NC New Caledonia, NE Niger, NF Norfolk Island, NG Nigeria, NI Nicaragua, NL Netherlands, NO Norway, NP Nepal, NR Nauru, NU Niue,
NZ New Zealand, OM Oman, PA Panama, PE Peru, PF French Polynesia, PG Papua New Guinea, PH Philippines, PK Pakistan, PL Poland, PM Saint Pierre and Miquelon,
PN Pitcairn, PR Puerto Rico, PS Palestine, PT Portugal, PW Palau, PY Paraguay, QA Qatar, RE Réunion, RO Romania, RS Serbia,
RU Russia, RW Rwanda, SA Saudi Arabia, SB Solomon Islands, SC Seychelles, SD Sudan, SE Sweden, SG Singapore, SH Saint Helena, SI Slovenia,
SJ Svalbard and Jan Mayen, SK Slovakia, SL Sierra Leone, SM San Marino, SN Senegal, SO Somalia, SR Suriname, SS South Sudan, ST São Tomé and Príncipe, SV El Salvador,
SX Sint Maarten (Dutch part), SY Syria, SZ Eswatini, TC Turks and Caicos Islands, TD Chad, TF French Southern Territories, TG Togo, TH Thailand, TJ Tajikistan, TK Tokelau,
TL Timor-Leste, TM Turkmenistan, TN Tunisia, TO Tonga, TR Türkiye, TT Trinidad and Tobago, TV Tuvalu, TW Taiwan, TZ Tanzania, UA Ukraine,
UG Uganda, UM United States Minor Outlying Islands, US United States, UY Uruguay, UZ Uzbekistan, VA Vatican City, VC Saint Vincent and the Grenadines, VE Venezuela, VG British Virgin Islands, VI United States Virgin Islands,
VN Vietnam, VU Vanuatu, WF Wallis and Futuna, WS Samoa, XK Kosovo, YE Yemen, YT Mayotte, ZA South Africa, ZM Zambia, ZW Zimbabwe,`

// nameOf is what people call a country. One that is not known keeps its code.
func nameOf(country string) string {
	for entry := range strings.SplitSeq(names, ",") {
		if code, name, _ := strings.Cut(strings.TrimSpace(entry), " "); code == country && name != "" {
			return name
		}
	}
	return country
}

// continents are maps on which a country is a square, about where it lies. They are apart, so that a phone can show
// them one below the other. Some islands are missing: the table has them.
var continents = []struct{ name, rows string }{
	{"americas", `
.. .. .. .. .. .. GL
.. CA .. .. .. .. ..
.. US .. .. .. BM ..
MX .. .. BS .. .. ..
GT BZ CU HT DO PR AG
SV HN JM .. KN GP DM
.. NI .. .. LC MQ BB
.. CR PA .. GD VC TT
.. .. CO VE GY SR GF
.. EC PE BR .. .. ..
.. .. BO PY .. .. ..
.. CL AR UY .. .. ..`},
	{"europe", `
IS .. .. .. NO SE FI ..
FO .. .. .. .. .. EE RU
.. .. .. .. DK .. LV BY
IE GB .. NL DE PL LT UA
.. .. BE LU CZ SK HU MD
.. .. FR CH LI AT SI RO
PT ES AD MC IT HR RS BG
.. GI .. .. SM BA XK MK
.. .. .. MT VA ME AL GR`},
	{"africa", `
.. .. MA DZ TN LY EG ..
CV EH MR ML NE TD SD ER
SN GM BF BJ NG CM SS DJ
GW GN CI GH TG CF ET SO
SL LR ST GQ GA CG UG KE
.. .. .. AO CD RW BI TZ
.. .. .. NA ZM MW MZ KM
.. .. .. BW ZW SZ MG SC
.. .. .. ZA LS .. RE MU`},
	{"asia", `
.. .. GE AZ KZ KG MN .. .. .. .. .. ..
CY TR AM TM UZ TJ CN KP JP .. .. .. ..
LB SY IQ IR AF NP BT KR TW .. .. .. ..
PS IL JO KW PK IN BD HK MO .. .. .. ..
.. SA BH QA .. LK MM LA VN .. GU MH ..
.. YE OM AE .. MV TH KH PH PW FM KI NR
.. .. .. .. .. SG MY BN .. PG SB TV ..
.. .. .. .. .. .. ID TL .. VU FJ WS ..
.. .. .. .. .. .. .. .. AU NC TO .. PF
.. .. .. .. .. .. .. .. .. .. NZ .. ..`},
}
