"""Random commands on places. No two are equally far from a third, and none is near a pole."""
Command = list[str]

PLACE_KEYS = ["{t}g1", "{t}g2"]
NAMES = ["a", "b", "c", "d", "e", "f", "", "store", "n" * 70]
TOWNS = [(13.4, 52.5), (-70.6, -33.4), (179.9, -16.8), (0.0, 0.0)]
NO_PLACES = [["181", "0"], ["0", "-85.06"], ["x", "1"], ["1", "nan"], ["inf", "1"], ["1e300", "0"]]
LENGTHS = [["0", "m"], ["900", "M"], ["30", "km"], ["90.5", "mi"], ["2e5", "ft"], ["700", "km"]]
SEARCHES = {"GEOSEARCH", "GEORADIUS", "GEORADIUS_RO", "GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO"}


class PlaceCommands:
    """A part of CollectionCommands."""

    def place_key(self) -> str:
        return self.mostly(PLACE_KEYS, ["{t}nowhere", "{t}other"])

    def place(self) -> Command:
        spread = self.pick([0.005, 0.3, 2])
        east, north = (degrees + self.random.uniform(-spread, spread) for degrees in self.pick(TOWNS))
        return self.mostly([[repr((east + 180) % 360 - 180), repr(north)]], NO_PLACES)

    def length(self) -> Command:
        return self.mostly(LENGTHS, [["-1", "m"], ["x", "m"], ["1", "yards"]])

    def make_geoadd(self) -> Command:
        options = self.several(lambda: [self.pick(["NX", "xx", "CH"])], 0, self.pick([0, 2]))
        return ["GEOADD", self.pick(PLACE_KEYS), *options, *self.several(lambda: [*self.place(), self.pick(NAMES)])]

    def make_place_read(self) -> Command:
        names = self.several(lambda: [self.pick(NAMES)], 2, 3)
        return self.pick([[self.pick(["GEOPOS", "GEOHASH"]), self.place_key(), *names[self.pick([0, 3]):]],
                          ["GEODIST", self.place_key(), *names[:2], *self.maybe(self.length()[1])]])

    def search_options(self, *, stores: bool) -> Command:
        options = self.maybe(self.pick(["ASC", "desc"]))
        options += self.maybe("COUNT", self.integer(["1", "2", "99", "0"]))
        if stores and self.random.random() < 0.9:
            return options
        any_of_all = self.pick([[], [], [], ["COUNT", "99", "ANY"]])
        return options + any_of_all + self.maybe("WITHDIST") + self.maybe("withcoord") + self.maybe("WITHHASH")

    def make_georadius(self) -> Command:
        name, centre = self.pick([("GEORADIUS", self.place()), ("GEORADIUSBYMEMBER", [self.pick(NAMES)])])
        store = self.maybe(*self.pick([["STORE", self.pick(PLACE_KEYS)], ["STOREDIST", "{t}distances"]]))
        return [name + self.pick(["", "", "_RO"]), self.place_key(), *centre, *self.length(), *store,
                *self.search_options(stores=bool(store))]

    def make_geosearch(self) -> Command:
        centres = [["FROMMEMBER", self.pick(NAMES)], ["fromlonlat", *self.place()]]
        shapes = [["BYRADIUS", *self.length()], ["BYBOX", self.pick(["0", "40", "300"]), *self.length()]]
        area = [word for choices in (centres, shapes) for word in self.mostly(choices, [[], choices[0] + choices[1]])]
        head = self.pick([["GEOSEARCH", self.place_key()], ["GEOSEARCHSTORE", self.pick(PLACE_KEYS), self.place_key()],
                          ["GEOSEARCHSTORE", "{t}distances", self.place_key(), "STOREDIST"]])
        return head + area + self.search_options(stores=len(head) > 2)
